package enrollment

import (
	"lictor/internal/rpc"
)

//go:generate go tool msgp -o methods_gen.go -tests=false -io=false

// The RPCs. The leader executes all methods.
var (
	// EnrollMethod joins a host or renews its certificate. The credentials are in the Request: leave the header's token empty.
	// A refusal has the code PermissionDenied, Conflict or Invalid. Other errors are temporary.
	EnrollMethod = rpc.Method[Request, *Response]{Name: "Enrollment.Enroll", Unauthenticated: true, Idempotent: true, Class: rpc.ClassAgent, Feature: Feature}
	// RootsQuery needs no permission. Its result is empty in a cluster without enrollment.
	RootsQuery = rpc.Query[struct{}, Roots]{Name: "Enrollment.Roots", Class: rpc.ClassAgent, Feature: Feature}

	StatusMethod       = operatorRead[Status]("Enrollment.Status")
	TargetsMethod      = operatorRead[[]TargetGroup]("Enrollment.Targets")
	ListTokensMethod   = operatorRead[[]TokenRecord]("Enrollment.ListTokens")
	CreateTokenMethod  = operatorWrite[TokenRequest, CreatedToken]("Enrollment.CreateToken")
	RevokeTokenMethod  = operatorWrite[string, bool]("Enrollment.RevokeToken")
	RemoveMethod       = operatorWrite[RemoveRequest, Removed]("Enrollment.Remove")
	RotateCAMethod     = operatorWrite[RotateRequest, Rotated]("Enrollment.RotateCA")
	RotateGossipMethod = operatorWrite[struct{}, bool]("Enrollment.RotateGossipKey")
	AdoptMethod        = operatorWrite[AdoptRequest, bool]("Enrollment.Adopt")
)

func operatorRead[R any](name string) rpc.Method[struct{}, R] {
	return rpc.Method[struct{}, R]{Name: name, ReadOnly: true, Idempotent: true, Class: rpc.ClassOperator, Feature: Feature}
}

func operatorWrite[A, R any](name string) rpc.Method[A, R] {
	return rpc.Method[A, R]{Name: name, Class: rpc.ClassOperator, Feature: Feature}
}

// A Request carries every credential that the agent has. The leader tries the agent token, the certificate, then the join token.
type Request struct {
	Node       string
	Datacenter string
	Role       string
	Address    string // the advertised IP address, if it is known
	HTTPSPort  int    // for Prometheus; 0 or less if HTTPS is off
	CSR        string // see NewKey; only its public key is used
	NodeID     string `msg:"NodeID,omitempty"`   // empty before the agent has started
	Revision   string `msg:"Revision,omitempty"` // of the response that the agent uses; empty before it has one
	Proxied    bool   `msg:"Proxied,omitempty"`  // not sent to a server's own address, so the source may be a load balancer

	AgentToken  string
	JoinSecret  string // JoinToken.Secret
	Certificate string // set by Prove
	Proof       []byte `msg:"Proof,allownil"`

	AddNames bool `msg:"AddNames,omitempty"` // an operator gave the join token, so an enrolled host gets its names and addresses too
}

// A Response is what an agent needs to run. It never has the signing key, which servers receive through Raft.
type Response struct {
	Certificate string   // PEM
	Roots       []string `msg:"Roots,allownil"` // PEM; the active root is first
	// Chain is set for servers. They present it after Certificate to unauthenticated agents: see VerifyServer.
	Chain      []string `msg:"Chain,allownil"`
	Revision   string
	GossipKeys []string `msg:"GossipKeys,allownil"` // base64; the primary key is first
	AgentToken string
	DNSToken   string
	ClusterID  string
	Servers    []ServerAddress `msg:"Servers,allownil"`
	Primary    string          `json:",omitempty" msg:"Primary,omitempty"` // the primary datacenter; empty unless the cluster is federated

	// Confirm is set if the leader records only what an agent reports. The agent sends another request once it uses this response.
	Confirm bool `json:"-" msg:"Confirm,omitempty"`
}

// A ServerAddress holds the host:port addresses of a live server.
type ServerAddress struct{ RPC, Gossip string }

// Roots are the CA certificates that agents trust.
type Roots struct {
	Roots    []string `msg:"Roots,allownil"` // PEM; the active root is first
	Revision string   // changes with each step of a rotation
	Evicted  []uint64 `json:"-" msg:"Evicted,omitempty"` // the gossip.Fingerprint of each removed host
}

// A TokenRequest describes a new join token.
type TokenRequest struct {
	Role        string // `server`, `client` or `datacenter`
	Datacenter  string `json:",omitempty" msg:"Datacenter,omitempty"` // with the role `datacenter`: its name. The first such token starts WAN gossip
	Description string
	TTL         string   // a duration, or `0` for no expiry; the default is no expiry for clients, and otherwise `24h`
	MaxUses     int      // 0 means unlimited
	DNSNames    []string `msg:"DNSNames,allownil"`                      // additional certificate names; `*.example.com` becomes `NODE.example.com`
	IPAddresses []string `msg:"IPAddresses,allownil"`                   // additional certificate addresses
	ReuseNames  bool     `json:",omitempty" msg:"ReuseNames,omitempty"` // a client may take the name of one that the token enrolled and that has left
}

// A CreatedToken is a new join token.
type CreatedToken struct {
	TokenRecord
	Token string // the content of a join token file; it cannot be read again
}

// A RotateRequest is a step of a CA rotation.
type RotateRequest struct {
	Step        string   // `trust`, `switch` or `finish`
	Force       bool     // skip the checks for datacenters that lag, and for agents that are behind, unenrolled or removed
	ServerNames []string `msg:"ServerNames,allownil"` // with `trust`: DNS names to add to every server's certificate
	Domains     []string `msg:"Domains,allownil"`     // with `trust`: domains to add to the name constraint
}

// Rotated is the result of a step.
type Rotated struct {
	Roots     []string      `msg:"Roots,allownil"`                       // PEM; the active root is first
	OldTokens []TokenRecord `json:",omitempty" msg:"OldTokens,allownil"` // after `finish`: valid join tokens that pin a former CA
}

// A Founding is the record from which the first server creates or rebuilds a cluster. Persist it with rpc.Append.
type Founding struct {
	Authority       Authority
	Federation      *Federation `msg:"Federation,omitempty"` // from the primary datacenter, or from the snapshot of a rebuild
	Node            string
	Rebuild         bool
	ManagementToken string // local in a secondary datacenter
	AgentToken      string
	DNSToken        string
	UIToken         string // see HasUIToken
	GossipKey       string
	ServerToken     string // join tokens, as in their files
	ClientToken     string
}
