// Package peering stores cluster peerings and serves their RPCs. The acceptor generates a token, and the dialer redeems it
// and opens the connections. Package stream replicates exported services in both directions.
package peering

import (
	"crypto/sha256"
	"crypto/subtle"
	"time"

	"lictor/internal/state"
)

//msgp:timezone utc
//go:generate go tool msgp -o peering_gen.go -tests=false -io=false

// States of a peering.
const (
	Pending      = "PENDING"      // the acceptor has not had a stream yet
	Establishing = "ESTABLISHING" // the dialer has redeemed the token
	Active       = "ACTIVE"
	Failing      = "FAILING"    // there is no stream; imported services are retained
	Terminated   = "TERMINATED" // the peer has deleted the peering
)

// A Peering is one side of a cluster peering, as stored and as returned by the API. It holds no secret.
type Peering struct {
	ID, Name, State       string
	Meta                  map[string]string `json:",omitempty"`
	PeerID                string            `json:",omitempty"` // the acceptor's ID for the peering; set only on the dialer
	PeerCAPems            []string          `json:",omitempty"`
	PeerServerName        string            `json:",omitempty"`
	PeerServerAddresses   []string          `json:",omitempty"`
	ManualServerAddresses []string          `json:",omitempty"` // dialed instead of PeerServerAddresses
	Remote                struct{ Partition, Datacenter string }
	StreamStatus          StreamStatus
	CreateIndex           uint64
	ModifyIndex           uint64
	// Stream is the Raft index at which the current stream connected, or 0. It fences off the writes of earlier streams.
	Stream uint64 `json:"-"`

	// The remaining fields belong to MeshFeature.
	Mesh     bool `json:",omitempty" msg:"Mesh,omitempty"` // this cluster has turned mesh traffic on
	PeerMesh bool `json:",omitempty" msg:"-"`              // so has the peer; computed on read
	// Gateways is how many of PeerServerAddresses, from the first, are those of mesh gateways.
	Gateways int `json:"-" msg:"Gateways,omitempty"`
	// TokenGateways are the gateways in the token. They remain, in case one has returned to its address or name.
	TokenGateways []string `json:"-" msg:"TokenGateways,omitempty"`
}

// StreamStatus describes the replication stream.
type StreamStatus struct {
	ImportedServices []string `msg:"ImportedServices,allownil"`
	ExportedServices []string `msg:"ExportedServices,allownil"` // computed on read
	Activity
}

// Activity holds the times of the latest stream messages.
type Activity struct{ LastHeartbeat, LastReceive, LastSend *time.Time }

// Dials reports whether this cluster is the dialer.
func (p *Peering) Dials() bool { return p.PeerID != "" }

// Secrets are the credentials of a peering. The acceptor stores only hashes.
type Secrets struct {
	ID                    string
	TokenHash, StreamHash []byte // acceptor
	StreamSecret          string // dialer
}

// An Identity is the TLS certificate that this cluster's servers present to dialers. Tokens pin it, so that it does not
// depend on the mesh CA or the agents' certificates, which may rotate while a peer is unreachable.
type Identity struct{ ServerName, Certificate, PrivateKey string }

const identityKey = "identity"

// Peerings holds the peerings by name.
var Peerings = state.NewTable("peerings", func(p *Peering) string { return p.Name },
	state.Index[Peering]{Name: "uuid", Unique: true, Keys: state.One(func(p *Peering) string { return state.Key(p.ID) })})

var (
	secrets    = state.NewTable("peering-secrets", func(s *Secrets) string { return s.ID })
	identities = state.NewTable("peering-identity", func(*Identity) string { return identityKey })
)

// Tables lists the package's tables. Package catalog holds the imported instances.
func Tables() []state.AnyTable { return []state.AnyTable{Peerings, secrets, identities} }

// Find returns the peering with an ID, or nil.
func Find(tx *state.Tx, id string) *Peering { return Peerings.First(tx, "uuid", state.Key(id)) }

// FindIdentity returns the cluster's identity, or nil before the first peering.
func FindIdentity(tx *state.Tx) *Identity { return identities.Get(tx, identityKey) }

// SecretsOf returns a copy of the credentials of a peering, which are empty if it has none.
func SecretsOf(tx *state.Tx, id string) *Secrets {
	if s := secrets.Get(tx, id); s != nil {
		return new(*s)
	}
	return &Secrets{ID: id}
}

// Hash returns the form in which the acceptor stores a secret.
func Hash(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

func matches(stored, offered []byte) bool {
	return len(stored) > 0 && subtle.ConstantTimeCompare(stored, offered) == 1
}

// AcceptsToken reports whether hash belongs to the unused token.
func (s *Secrets) AcceptsToken(hash []byte) bool { return matches(s.TokenHash, hash) }

// AcceptsStream reports whether hash belongs to the stream secret.
func (s *Secrets) AcceptsStream(hash []byte) bool {
	return matches(s.StreamHash, hash) || s.StreamSecret != "" && matches(Hash(s.StreamSecret), hash)
}
