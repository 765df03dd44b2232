package enrollment

import (
	"slices"

	"lictor/gossip"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o federation_gen.go -tests=false -io=false

// maxDatacenters and maxRequestBytes keep a SyncResponse below 1 MiB.
const maxDatacenters = 50

// Members is the part of a Federation that secondary datacenters fetch from the primary.
type Members struct {
	Primary     string
	Term        uint64       // counts promotions
	WANKeys     []string     `msg:"WANKeys,allownil"`     // base64; the primary key is first
	Datacenters []Datacenter `msg:"Datacenters,allownil"` // oldest first
}

// A Datacenter is a member of a federation, or a former one.
type Datacenter struct {
	Name           string
	Retired        bool
	CredentialHash string   // every datacenter has it, so that any can be promoted
	JoinTokenID    string   // set while that token can repeat its request
	Accessor       string   // of its replication token, which is local to the primary
	Servers        []string `msg:"Servers,allownil"`  // WAN gossip addresses, which also serve RPC
	Reserved       []string `msg:"Reserved,allownil"` // its servers' node names, DNS names and addresses, which no client agent gets
}

// A Federation is a datacenter's record of its federation. It must not be modified once it is shared: see clone.
type Federation struct {
	Members Members

	// A secondary datacenter has the fields below, and never shares them with another secondary.
	Credential        string
	PendingCredential string // stored before a join token is spent on it
	JoinTokenID       string // that Credential came from
	ReplicationToken  string
	Addresses         []string `msg:"Addresses,allownil"` // of the primary, besides its Servers; may be DNS names
}

// FederationOf returns the datacenter's record, or nil if it is not federated or awaits the snapshot of a rebuild.
func FederationOf(tx *state.Tx) *Federation {
	if c := ClusterOf(tx); c != nil && !c.Rebuilding {
		return c.Federation
	}
	return nil
}

// Primary returns the primary datacenter, or "" for a nil Federation.
func (f *Federation) Primary() string {
	if f == nil {
		return ""
	}
	return f.Members.Primary
}

// IsSecondary reports whether the federation has another primary than the datacenter. f may be nil.
func (f *Federation) IsSecondary(datacenter string) bool {
	return f != nil && f.Primary() != datacenter
}

// Others returns the other datacenters with which own communicates. A retired datacenter has none. f may be nil.
func (f *Federation) Others(own string) []Datacenter {
	if f == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Members.Datacenters), func(d Datacenter) bool { return d.Name == own || f.Separates(own, d.Name) })
}

// Separates reports whether a retirement keeps two datacenters apart.
func (f *Federation) Separates(a, b string) bool { return a != b && (f.IsRetired(a) || f.IsRetired(b)) }

// IsRetired reports whether a datacenter was retired, or replaced as the primary.
func (f *Federation) IsRetired(name string) bool {
	d := f.find(name)
	return d != nil && d.Retired
}

// find returns a pointer into Datacenters, or nil. f may be nil.
func (f *Federation) find(name string) *Datacenter {
	if f == nil {
		return nil
	}
	if i := slices.IndexFunc(f.Members.Datacenters, func(d Datacenter) bool { return d.Name == name }); i >= 0 {
		return &f.Members.Datacenters[i]
	}
	return nil
}

// clone returns a copy whose fields and datacenters can be replaced.
func (f Federation) clone() *Federation {
	f.Members.Datacenters = slices.Clone(f.Members.Datacenters)
	return &f
}

func (f *Federation) equal(other *Federation) bool {
	a, _ := f.MarshalMsg(nil) // strings and numbers always encode
	b, _ := other.MarshalMsg(nil)
	return slices.Equal(a, b)
}

// neededForRebuild returns a copy without the fields that each datacenter's next SyncRequest sets again.
func (f *Federation) neededForRebuild() *Federation {
	f = f.clone()
	for i := range f.Members.Datacenters {
		d := &f.Members.Datacenters[i]
		d.JoinTokenID, d.Reserved = "", nil
	}
	return f
}

// put adds or replaces a datacenter. The oldest retired one makes room.
func (f *Federation) put(d Datacenter) error {
	all := slices.DeleteFunc(f.Members.Datacenters, func(old Datacenter) bool { return old.Name == d.Name })
	if len(all) >= maxDatacenters {
		i := slices.IndexFunc(all, func(old Datacenter) bool { return old.Retired })
		if i < 0 {
			return rpc.Errorf(rpc.Conflict, "the federation has %d datacenters: retire one first", maxDatacenters)
		}
		all = slices.Delete(all, i, i+1)
	}
	f.Members.Datacenters = append(all, d)
	return nil
}

// retire drops all that is recorded of a datacenter except its name.
func (f *Federation) retire(name string) {
	if d := f.find(name); d != nil {
		*d = Datacenter{Name: name, Retired: true}
	}
}

// replacePrimary retires the primary, and discards the credentials and addresses that concern only it.
func (f *Federation) replacePrimary(primary string, term uint64) {
	if former := f.Primary(); former != primary {
		f.retire(former)
	}
	f.Members.Primary, f.Members.Term, f.ReplicationToken, f.Addresses = primary, term, "", nil
}

// replicationTokens returns the tokens in tx that the federation's secondaries replicate with. f may be nil.
func (f *Federation) replicationTokens(tx *state.Tx) (all []*aclstore.Token) {
	if f == nil {
		return nil
	}
	for _, d := range f.Members.Datacenters {
		if t := aclstore.FindToken(tx, d.Accessor); t != nil {
			all = append(all, t)
		}
	}
	return all
}

// recordServers replaces the addresses of each datacenter that has a live server at a new one. A failure alone changes nothing.
func (f *Federation) recordServers(wan []gossip.Member) {
	const maxServers = 16
	for i := range f.Members.Datacenters {
		d := &f.Members.Datacenters[i]
		live := liveAddresses(wan, d.Name)
		if !d.Retired && slices.ContainsFunc(live, func(address string) bool { return !slices.Contains(d.Servers, address) }) {
			d.Servers = live[:min(len(live), maxServers)]
		}
	}
}

func liveServers(wan []gossip.Member, datacenter string) []gossip.Member {
	return slices.DeleteFunc(slices.Clone(wan), func(m gossip.Member) bool { return !isAlive(&m) || m.Meta.Datacenter != datacenter })
}

func liveAddresses(wan []gossip.Member, datacenter string) (addresses []string) {
	for _, m := range liveServers(wan, datacenter) {
		addresses = append(addresses, m.AddrPort().String())
	}
	return addresses
}

// federationChange returns the Change that stores f in c, or nil if that changes nothing. It deletes the replication tokens and join
// tokens that f no longer needs, and requests a backup if a rebuild needs the change to rejoin.
func federationChange(tx *state.Tx, c *Cluster, f *Federation) *Change {
	old := c.Federation
	if old != nil && old.equal(f) {
		return nil
	}
	change := &Change{Cluster: new(*c)}
	change.Cluster.Federation = f
	if old == nil || !old.neededForRebuild().equal(f.neededForRebuild()) {
		change.Cluster.AuthorityIndex = 0
	}
	needed := f.replicationTokens(tx)
	for _, t := range old.replicationTokens(tx) {
		if !slices.Contains(needed, t) || f.IsSecondary(c.Authority.Settings.Datacenter) {
			change.DeleteACLTokens = append(change.DeleteACLTokens, t.AccessorID)
		}
	}
	for t := range JoinTokens.All(tx) {
		if f.IsRetired(t.Datacenter) && !old.IsRetired(t.Datacenter) { // an unused one would create the datacenter again
			change.DeleteJoinTokens = append(change.DeleteJoinTokens, t.ID)
		}
	}
	return change
}
