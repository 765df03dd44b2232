// Package preparedquery stores prepared queries and templates and executes them against the catalog. It is independent
// of HTTP and DNS, and fails over to other datacenters through Remotes.
package preparedquery

import (
	"lictor/catalog"
	"lictor/internal/session"
	"lictor/internal/state"
)

//go:generate go tool msgp -o preparedquery_gen.go -tests=false -io=false

// A Query is a prepared query, in both the API and the state store.
type Query struct {
	ID          string
	Name        string
	Session     string // if set, the query is deleted when this session is invalidated
	Token       string // if set, the query runs with this token instead of the caller's
	Template    Template
	Service     Service
	DNS         DNS
	CreateIndex uint64
	ModifyIndex uint64
}

// A Template makes a query match all names with its Name as a prefix, and enables ${...} interpolation.
type Template struct {
	Type            string // "name_prefix_match", or "" for a plain query
	Regexp          string
	RemoveEmptyTags bool
}

// maxName is the maximum length of a name in bytes. A longer name matches no query.
const maxName = 1024

// maxRegexp is the maximum length of Template.Regexp in bytes. The expression is evaluated on every execution.
const maxRegexp = 1024

// PrefixMatch is the only supported Template.Type.
const PrefixMatch = "name_prefix_match"

// A Service selects the instances that a query returns.
type Service struct {
	Service        string
	SamenessGroup  string
	Peer           string
	Failover       Failover
	OnlyPassing    bool
	IgnoreCheckIDs []string          `msg:"IgnoreCheckIDs,allownil"`
	Near           string            // a node name, "_agent" or "_ip"; "" means random order
	Tags           []string          `msg:"Tags,allownil"` // required tags; a leading ! excludes the tag
	NodeMeta       map[string]string `msg:"NodeMeta,allownil"`
	ServiceMeta    map[string]string `msg:"ServiceMeta,allownil"`
	Connect        bool
}

// The special values of Near: the requesting agent's node, and the node with the client's IP address.
const (
	NearAgent = "_agent"
	NearIP    = "_ip"
)

// A Failover lists the targets to try if the local datacenter has no healthy instances.
type Failover struct {
	NearestN    int
	Datacenters []string `msg:"Datacenters,allownil"`
	Targets     []Target `msg:"Targets,allownil"`
}

// A Target is a failover datacenter or cluster peer.
type Target struct {
	Peer       string
	Datacenter string
}

// DNS holds the options for DNS responses.
type DNS struct {
	TTL string // "" means the service's TTL
}

// Queries is the table of prepared queries.
var Queries = state.NewTable("prepared-queries", func(q *Query) string { return q.ID },
	state.Index[Query]{Name: "name", Keys: (*Query).nameKeys},
	state.Index[Query]{Name: "template", Keys: (*Query).templateKeys},
	state.Index[Query]{Name: "session", Keys: state.One(func(q *Query) string { return optionalKey(q.Session) })})

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{Queries} }

func optionalKey(s string) string {
	if s == "" {
		return ""
	}
	return state.Key(s)
}

func (q *Query) nameKeys() []string {
	if q.Name == "" {
		return nil
	}
	return []string{state.FoldKey(q.Name)}
}

func (q *Query) templateKeys() []string {
	if !q.isTemplate() {
		return nil
	}
	return []string{state.FoldKey(q.Name)}
}

func (q *Query) isTemplate() bool { return q.Template.Type != "" }

// needsACL reports whether query ACL rules apply. An unnamed query is protected only by the secrecy of its ID.
func (q *Query) needsACL() bool { return q.Name != "" || q.isTemplate() }

// Cascade is the state.Cascade that deletes the queries of invalidated sessions.
func Cascade(tx *state.Tx, event any) {
	if ended, ok := event.(session.Invalidated); ok {
		for q := range Queries.Each(tx, "session", state.Key(ended.ID)) {
			Queries.Delete(tx, q)
		}
	}
}

// A Response is the result of executing a query.
type Response struct {
	Service    string
	Nodes      []*catalog.Entry `msg:"Nodes,allownil"`
	DNS        DNS
	Datacenter string
	Failovers  int

	Filtered  bool `json:"-"` // ACLs removed at least one instance
	Sorted    bool `json:"-"` // Nodes is sorted by distance; otherwise its order is meaningless
	ByIP      bool `json:"-"` // the order depends on the client's address
	FailsOver bool `json:"-"` // the query has failover targets: call FailoverMethod if Nodes is empty

	PeerName string `msg:"PeerName,omitempty"` // replaces Datacenter for imported instances

	// Ranks has a number for each of Nodes if they are sorted. It starts at 1 and is equal for instances at an equal or unknown
	// distance. Consul servers send none.
	Ranks []int `json:"-" msg:"Ranks,omitempty"`

	// Outage is the error of a failover target if all that were tried were unavailable. Nodes is then empty, but instances may
	// exist. It is not an RPC error, because the HTTP API returns the result. Consul servers send none.
	Outage string `json:"-" msg:"Outage,omitempty"`
}
