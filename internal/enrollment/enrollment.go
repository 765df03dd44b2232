// Package enrollment makes the servers the source of each agent's certificate, gossip keys and ACL tokens. It stores the agent CA,
// the enrolled hosts, join tokens and removals. docs/operations/threat-model.md has the threat model.
package enrollment

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
)

//go:generate go tool msgp -o enrollment_gen.go -tests=false -io=false

// Feature names enrollment in the error that Consul servers cause.
const Feature = "enrollment"

// The roles of hosts and join tokens.
const (
	RoleServer = "server"
	RoleClient = "client"
	// RoleDatacenter is only for join tokens: see SyncRequest.
	RoleDatacenter = "datacenter"
)

// The steps of a CA rotation.
const (
	StepTrust  = "trust"
	StepSwitch = "switch"
	StepFinish = "finish"
)

// Defaults and limits.
const (
	DefaultLifetime       = 30 * 24 * time.Hour
	MinLifetime           = 10 * time.Second
	MaxLifetime           = 366 * 24 * time.Hour
	DefaultServerTokenTTL = 24 * time.Hour

	maxHosts      = 50000 // beyond which only servers can join
	crowdedHosts  = 40000 // beyond which pruning does not wait for a certificate to expire
	maxDeparted   = 1000  // client agents that are gone and whose certificate has expired
	maxRemovals   = 10000
	maxJoinTokens = 1000
	maxNames      = 16 // in each list of DNS names or IP addresses
	maxChain      = 8  // CA generations that can verify a server
)

// Settings are the cluster's certificate settings.
type Settings struct {
	Datacenter  string
	Domain      string
	Lifetime    time.Duration // of agent certificates; 0 means DefaultLifetime
	ServerNames []string      // DNS names in every server's certificate, and in no client's
	Domains     []string      // what the CA may sign besides Domain, localhost and ServerNames
}

// A CA is a PEM certificate and its private key. JSON omits the key: persist it with rpc.Append.
type CA struct {
	Cert string
	Key  string `json:"-"`
}

// An Authority is all that a server needs to sign certificates. It must not be modified once it is shared.
type Authority struct {
	Settings Settings
	Active   CA
	Next     CA     // set between the steps trust and switch
	Previous string // the former root, between the steps switch and finish
	// Chain holds the active root and its predecessors, newest first. Each is signed by the next.
	Chain []string
}

// Cluster is the one row that says that a cluster uses enrollment.
type Cluster struct {
	Authority          Authority
	AuthorityIndex     uint64 // Raft index of the last change of Authority or Federation that needs a backup
	ManagementAccessor string // of the token that lictor cluster create wrote
	Adopted            bool   // agents may have certificates from lictor init
	Rebuilding         bool   // the snapshot of a rebuild has not been restored yet
	RebuildTime        acl.Timestamp
	RetiredGossipKeys  []string // hashes of the keys that the last rotations removed

	Federation *Federation `msg:"Federation,omitempty"` // nil until an operator federates
}

// A Host is an enrolled agent.
type Host struct {
	Node          string
	Role          string        // `server` or `client`
	Address       string        // from which it has reached a server, preferably the advertised one; empty if only through a load balancer
	HTTPSPort     int           `json:",omitempty"`
	DNSNames      []string      `json:",omitempty" msg:"DNSNames,allownil"`    // additional names from its join token
	IPAddresses   []string      `json:",omitempty" msg:"IPAddresses,allownil"` // additional addresses from its join token
	JoinTokenID   string        `json:",omitempty"`
	AgentAccessor string        // accessor ID of its agent token
	DNSAccessor   string        // accessor ID of its DNS token
	TokenHash     string        `json:"-"`
	Revision      string        // of the CA when it issued the certificate that the host uses
	NotAfter      acl.Timestamp // when that certificate expires
	Renewed       bool          `json:"-"`                        // it has used its agent token, so it received the response to its join
	NodeID        string        `json:"-" msg:"NodeID,omitempty"` // as its agent last reported it; empty until then
	Left          bool          `json:"-" msg:"Left,omitempty"`   // see RecordLeaves
}

// A TokenRecord is a join token without its secret.
type TokenRecord struct {
	ID             string
	Role           string   // `server`, `client` or `datacenter`
	Datacenter     string   `json:",omitempty" msg:"Datacenter,omitempty"` // the one that a token with the role `datacenter` admits
	Description    string   `json:",omitempty"`
	Hash           string   `json:"-"`
	CAHash         string   // the CA that the token pins
	DNSNames       []string `json:",omitempty" msg:"DNSNames,allownil"`    // additional certificate names; `*.example.com` becomes `NODE.example.com`
	IPAddresses    []string `json:",omitempty" msg:"IPAddresses,allownil"` // additional certificate addresses
	MaxUses        int      `json:",omitempty"`                            // 0 means unlimited
	Uses           int
	CreateTime     acl.Timestamp
	ExpirationTime acl.Timestamp `json:",omitempty"`
	ReuseNames     bool          `json:",omitempty" msg:"ReuseNames,omitempty"` // a client may take the name of one that the token enrolled and that has left
}

const clusterKey = "cluster"

// The tables.
var (
	Clusters = state.NewTable("enrollment", func(*Cluster) string { return clusterKey })
	Hosts    = state.NewTable("enrollment-hosts", func(h *Host) string { return strings.ToLower(h.Node) },
		state.Index[Host]{Name: "role", Keys: state.One(func(h *Host) string { return state.Key(h.Role) })},
		state.Index[Host]{Name: "dns", Keys: state.One(func(h *Host) string { return state.Key(h.DNSAccessor) })})
	JoinTokens = state.NewTable("enrollment-tokens", func(t *TokenRecord) string { return t.ID })
	Removals   = state.NewTable("enrollment-removals", func(r *Removal) string { return r.TokenHash },
		state.Index[Removal]{Name: "node", Keys: state.One(func(r *Removal) string { return state.FoldKey(r.Node) })})
)

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{Clusters, Hosts, JoinTokens, Removals} }

// ClusterOf returns the cluster's row, or nil if it does not use enrollment.
func ClusterOf(tx *state.Tx) *Cluster { return Clusters.Get(tx, clusterKey) }

// AuthorityOf returns the cluster's CA, or nil if it does not use enrollment.
func AuthorityOf(tx *state.Tx) *Authority {
	if c := ClusterOf(tx); c != nil {
		return &c.Authority
	}
	return nil
}

// FindHost returns the host with this node name in any letter case, or nil.
func FindHost(tx *state.Tx, node string) *Host { return Hosts.Get(tx, strings.ToLower(node)) }

// hash needs no salt, because the secrets that it gets are random.
func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}
