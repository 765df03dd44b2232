package peering

import (
	"errors"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Errors of the commands.
var (
	ErrInvalidToken = rpc.Errorf(rpc.PermissionDenied, "a new peering token must be generated: invalid peering establishment secret")
	ErrSuperseded   = errors.New("the peering was deleted or has a newer stream")
)

// Initialize stores the cluster's identity, unless it has one.
type Initialize struct{ Identity Identity }

// Apply returns the stored *Identity.
func (c *Initialize) Apply(tx *state.Tx) (any, error) {
	if FindIdentity(tx) == nil {
		identities.Insert(tx, &c.Identity)
	}
	return FindIdentity(tx), nil
}

// Offer creates the acceptor's side of a peering, or replaces its unused token.
type Offer struct {
	ID, Name  string
	Meta      map[string]string
	TokenHash []byte
	Mesh      *bool `msg:"Mesh,omitempty"` // nil keeps the value
}

// Apply returns the peering's ID.
func (c *Offer) Apply(tx *state.Tx) (any, error) {
	p := &Peering{ID: c.ID, Name: c.Name, State: Pending, CreateIndex: tx.Index()}
	if old := Peerings.Get(tx, c.Name); old != nil && old.State != Terminated {
		if old.Dials() {
			return nil, rpc.Errorf(rpc.Internal, "cannot create peering with name: %q; there is already an established peering", c.Name)
		}
		p = new(*old)
	}
	if len(c.Meta) > 0 {
		p.Meta = c.Meta
	}
	if c.Mesh != nil && *c.Mesh != p.Mesh {
		p.Mesh = *c.Mesh
		if p.State == Active { // the next stream has a full sync
			p.State, p.Stream = Failing, 0
		}
	}
	s := SecretsOf(tx, p.ID)
	s.TokenHash = c.TokenHash
	secrets.Insert(tx, s)
	store(tx, p)
	return p.ID, nil
}

func store(tx *state.Tx, p *Peering) {
	p.ModifyIndex = tx.Index()
	Peerings.Insert(tx, p)
	if !p.Mesh {
		catalog.DeletePeerMesh(tx, p.Name)
	} else if catalog.FindPeerMesh(tx, p.Name) == nil {
		catalog.PutPeerMesh(tx, catalog.PeerMesh{Peer: p.Name})
	}
}

// Redeem trades the token for a stream secret that the dialer chose, and revokes the previous one.
type Redeem struct {
	ID                    string
	TokenHash, StreamHash []byte
}

// Apply succeeds once per token. Repeating the successful request, after a lost response, changes nothing.
func (c *Redeem) Apply(tx *state.Tx) (any, error) {
	s := SecretsOf(tx, c.ID)
	if matches(s.StreamHash, c.StreamHash) {
		return nil, nil
	}
	if !s.AcceptsToken(c.TokenHash) {
		return nil, ErrInvalidToken
	}
	secrets.Insert(tx, &Secrets{ID: c.ID, StreamHash: c.StreamHash})
	if p := Find(tx, c.ID); p != nil && p.State == Active {
		return (&Disconnect{p.ID, p.Stream}).Apply(tx)
	}
	return nil, nil
}

// Establish creates the dialer's side of a peering, or replaces its credentials.
type Establish struct {
	Peering      Peering
	StreamSecret string
}

// check refuses a name that is in use for another cluster, and a second name for one peering.
func (c *Establish) check(tx *state.Tx) error {
	for p := range Peerings.All(tx) {
		switch named := p.Name == c.Peering.Name; {
		case p.State == Terminated:
		case named && !p.Dials():
			return rpc.Errorf(rpc.Internal, "cannot create peering with name: %q; there is an existing peering expecting to be dialed", p.Name)
		case named && p.PeerServerName != c.Peering.PeerServerName:
			return rpc.Errorf(rpc.Internal, "peering %q belongs to another cluster: delete it or choose another name", p.Name)
		case !named && p.PeerID == c.Peering.PeerID:
			return rpc.Errorf(rpc.Internal, "the token belongs to the existing peering %q", p.Name)
		}
	}
	return nil
}

// Apply stores the peering.
func (c *Establish) Apply(tx *state.Tx) (any, error) {
	if err := c.check(tx); err != nil {
		return nil, err
	}
	p := c.Peering
	p.State, p.CreateIndex = Establishing, tx.Index()
	if old := Peerings.Get(tx, p.Name); old != nil && old.State != Terminated {
		p.ID, p.CreateIndex, p.StreamStatus = old.ID, old.CreateIndex, old.StreamStatus
	}
	secrets.Insert(tx, &Secrets{ID: p.ID, StreamSecret: c.StreamSecret})
	store(tx, &p)
	return nil, nil
}

// Delete removes a peering with its credentials and imported services.
type Delete struct{ ID string }

// Apply succeeds for a missing peering.
func (c *Delete) Apply(tx *state.Tx) (any, error) {
	if p := Find(tx, c.ID); p != nil {
		purge(tx, p)
		Peerings.Delete(tx, p)
	}
	return nil, nil
}

func purge(tx *state.Tx, p *Peering) {
	secrets.Delete(tx, &Secrets{ID: p.ID})
	catalog.DeletePeerMesh(tx, p.Name)
	for e := range catalog.PeerEntries(tx, p.Name) {
		catalog.DeletePeerEntry(tx, e)
	}
}

// authenticated returns a copy of a peering whose stream secret still has the hash.
func authenticated(tx *state.Tx, id string, hash []byte) (*Peering, error) {
	if p := Find(tx, id); p != nil && SecretsOf(tx, id).AcceptsStream(hash) {
		return new(*p), nil
	}
	return nil, ErrSuperseded
}

// Terminate records that the peer has deleted the peering, and removes the imported services.
type Terminate struct {
	ID         string
	StreamHash []byte
}

// Apply retains an unused token, in which case the peering is pending again.
func (c *Terminate) Apply(tx *state.Tx) (any, error) {
	p, err := authenticated(tx, c.ID, c.StreamHash)
	if err != nil {
		return nil, err
	}
	token := SecretsOf(tx, c.ID).TokenHash
	purge(tx, p)
	p.State, p.Stream, p.StreamStatus = Terminated, 0, StreamStatus{}
	if len(token) > 0 {
		p.State = Pending
		secrets.Insert(tx, &Secrets{ID: c.ID, TokenHash: token})
	} else {
		p.Mesh, p.Gateways, p.TokenGateways = false, 0, nil
	}
	store(tx, p)
	return nil, nil
}

// Connect starts a stream, which supersedes any other.
type Connect struct {
	ID                      string
	StreamHash              []byte
	Datacenter, Certificate string // of the dialer; ignored there
}

// Apply returns the stored *Peering.
func (c *Connect) Apply(tx *state.Tx) (any, error) {
	p, err := authenticated(tx, c.ID, c.StreamHash)
	if err != nil {
		return nil, err
	}
	p.State, p.Stream = Active, tx.Index()
	if !p.Dials() {
		p.Remote.Datacenter, p.PeerCAPems = c.Datacenter, []string{c.Certificate}
	}
	store(tx, p)
	return p, nil
}

// Disconnect marks a peering as failing.
type Disconnect struct {
	ID     string
	Stream uint64
}

// Apply ignores a superseded stream.
func (c *Disconnect) Apply(tx *state.Tx) (any, error) {
	if p := Find(tx, c.ID); p != nil && p.Stream == c.Stream && (p.State == Active || p.State == Establishing) {
		p = new(*p)
		p.State, p.Stream = Failing, 0
		store(tx, p)
	}
	return nil, nil
}

// Import stores what a stream has received.
type Import struct {
	ID     string
	Stream uint64
	Put    []*Instance
	Delete []string // by Instance.Key
	// Status, if set, replaces the stream status. Addresses, if also set, replace those of the acceptor's servers.
	Status    *StreamStatus
	Addresses []string

	Gateways int         `msg:"Gateways,omitempty"` // among Addresses
	Mesh     *MeshImport `msg:"Mesh,omitempty"`
}

// Apply refuses a superseded stream.
func (c *Import) Apply(tx *state.Tx) (any, error) {
	p := Find(tx, c.ID)
	if p == nil || p.State != Active || p.Stream != c.Stream {
		return nil, ErrSuperseded
	}
	for _, key := range c.Delete {
		if e := catalog.FindPeerEntry(tx, p.Name, key); e != nil {
			catalog.DeletePeerEntry(tx, e)
		}
	}
	for _, i := range c.Put {
		catalog.PutPeerEntry(tx, p.Name, i.entry(p.Remote.Datacenter))
	}
	if c.Mesh != nil && p.Mesh {
		c.Mesh.apply(tx, p.Name)
	}
	if c.Status != nil {
		p = new(*p)
		p.StreamStatus = *c.Status
		if p.Dials() && len(c.Addresses) > 0 {
			p.PeerServerAddresses, p.Gateways = c.Addresses, c.Gateways
		}
		Peerings.Insert(tx, p)
	}
	return nil, nil
}
