package replicator

import "lictor/internal/state"

//go:generate go tool msgp -o origin_gen.go -tests=false -io=false

// An Origin identifies the cluster in which a state's data began. A source sends it with its data, from the same transaction.
// Consul sends none.
type Origin struct {
	Cluster string // "" until a new cluster has an ID
	// Restored means that the data comes from a snapshot. Unknown means that the restore left no record, as with an import from
	// Consul: Cluster is then the ID of the cluster that restored it.
	Restored, Unknown bool
}

// replaces reports whether o is certain to be the origin of other data than before. Data of unknown origin may have begun in any
// cluster, so only a cluster that has never restored a snapshot is certain to lack it.
func (o Origin) replaces(before Origin) bool {
	return o.Cluster != before.Cluster && !o.Unknown && !(o.Restored && before.Unknown)
}

// The values of Source.Role.
const (
	RolePrimary = "primary" // of ACLs, config entries and the mesh CA
	RoleKV      = "kv"
)

// A Source is a datacenter from which this one replicates. Its roles are separate, because they begin and end separately.
type Source struct {
	Role, Datacenter string
}

func (s Source) key() string { return state.Key(s.Role, s.Datacenter) }

// A SourceOrigin is the origin of the data that was last replicated from a source.
type SourceOrigin struct {
	Source Source
	Origin Origin
}

// origins has at most one row for each configured source: see Guard.Run.
var origins = state.NewTable("replication-origins", func(r *SourceOrigin) string { return r.Source.key() })

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{origins} }

// SetOrigins is the command that records and deletes the origins of sources.
type SetOrigins struct {
	Set     []SourceOrigin `msg:"Set,allownil"`
	Deleted []Source       `msg:"Deleted,allownil"`
}

// Apply returns no result.
func (c *SetOrigins) Apply(tx *state.Tx) (any, error) {
	for _, s := range c.Deleted {
		if row := origins.Get(tx, s.key()); row != nil {
			origins.Delete(tx, row)
		}
	}
	for _, row := range c.Set {
		origins.Insert(tx, &row)
	}
	return nil, nil
}

// An AcceptRequest names the datacenter whose new origin an operator accepts.
type AcceptRequest struct {
	Source string
}

// Accepted lists the replication that resumes.
type Accepted struct {
	Sources []AcceptedSource `msg:"Sources,allownil"`
}

// An AcceptedSource is one role of an accepted datacenter.
type AcceptedSource struct {
	Role           string // `primary` for ACLs, config entries and the mesh CA, or `kv`
	Origin         string // ID of the cluster in which the source's data began
	PreviousOrigin string // the same for the replicas that it replaces
}
