package preparedquery

import (
	"reflect"
	"time"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/acl"
	"lictor/internal/foundation/sys/heapsize"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view/list"
)

//go:generate go tool msgp -o instances_gen.go -tests=false -io=false

// InstancesQuery and OriginQuery split ExecuteQuery into the part that all agents share, which is an incremental list, and the part
// that depends on the caller's position. Consul servers lack them. See Executor.
var (
	InstancesQuery = rpc.Query[Instances, catalog.Listing[*Row]]{Name: "PreparedQuery.Instances"}
	OriginQuery    = rpc.Query[Execute, Origin]{Name: "PreparedQuery.Origin"}
)

// Instances requests the instances that a query selects, ordered by node and ID.
type Instances struct {
	Name     string // or ID
	Segment  string // network segment of the requesting agent
	Connect  bool   // forces Service.Connect
	Near     bool   // the caller sorts by distance even if the query has no Near
	Unsorted bool   // the caller never sorts by distance
}

// A Row is an element of the result of InstancesQuery. The first has a Header, and each other one an Entry. There are no rows
// if the query does not exist.
type Row struct {
	Header *Response              `msg:"Header,omitempty"` // without Nodes and Filtered; ByIP follows the query's own Near
	Sort   bool                   `msg:"Sort,omitempty"`   // with Header: sort the entries by their distance from the Origin
	Entry  *catalog.Entry         `msg:"Entry,omitempty"`
	Coord  *coordinate.Coordinate `msg:"Coord,omitempty"` // of the entry's node, if it has one and Sort is set

	// These are set only on the evaluating server. A row holds its own ACL rule, because readers do not lock the source.
	denied bool                         // the query's own token may not read Entry
	health *list.Source[*catalog.Entry] // decides for the caller's token; nil if the query has its own
}

func readable(caller acl.Authorizer, r *Row) bool {
	return !r.denied && (r.health == nil || r.health.Readable(caller, r.Entry))
}

// An Origin is the node from which an execution measures distances. Node is "" if there is none.
type Origin struct {
	Node   string
	Coord  *coordinate.Coordinate // nil if the node has none
	Hidden bool                   // ACLs hide the node, so only ExecuteQuery can sort by it
}

// headerKey sorts before the key of any instance.
const headerKey = "\x00"

func (r *Row) key() string {
	if r.Entry == nil {
		return headerKey
	}
	return state.FoldKey(r.Entry.Node.Node, r.Entry.Service.ID)
}

// PrivateSize implements rowset.StateBacked.
func (r *Row) PrivateSize() int {
	if r.Entry == nil {
		return heapsize.Of(r)
	}
	return heapsize.Shallow[Row]() + r.Entry.PrivateSize()
}

// Instances defines InstancesQuery.
func (m *Manager) Instances() catalog.ListQuery[Instances, *Row] {
	return catalog.ListQuery[Instances, *Row]{
		Shape: list.Listing((*Row).key),
		Open: func(args *Instances) (*list.Source[*Row], error) {
			s := &instanceSource{manager: m, args: args}
			return &list.Source[*Row]{Prepare: s.prepare, Scan: s.scan, Changed: s.changed, Index: s.index, Readable: readable}, nil
		},
	}
}

// An instanceSource derives the rows of InstancesQuery from the health list of whichever service the query names. Its evaluations
// do not overlap.
type instanceSource struct {
	manager *Manager
	args    *Instances
	plan    plan
	health  *list.Source[*catalog.Entry] // nil if the query does not exist
	started time.Time                    // when the current evaluation began
}

func (s *instanceSource) prepare(tx *state.Tx) (changed bool, err error) {
	s.started = time.Now()
	p, err := s.manager.plan(tx, &Execute{Name: s.args.Name, Segment: s.args.Segment, Connect: s.args.Connect})
	if err != nil {
		return false, err
	}
	old := s.plan
	switch {
	case p.query == nil:
		s.health = nil
	case old.query == nil || *old.query.Service.health() != *p.query.Service.health():
		health, err := s.manager.Catalog.ServiceHealth().Open(p.query.Service.health())
		if err != nil {
			return false, err
		}
		s.health = health
	}
	s.plan = p
	return !reflect.DeepEqual(p.query, old.query) || (p.token != nil && p.token.ID() != old.token.ID()), nil
}

// sorts reports whether the caller needs coordinates. A peer's nodes have none.
func (s *instanceSource) sorts() bool {
	service := &s.plan.query.Service
	return (s.args.Near || service.Near != "") && !s.args.Unsorted && service.Peer == ""
}

func (s *instanceSource) scan(tx *state.Tx, span list.Span, yield list.Yield[*Row]) {
	q := s.plan.query
	if q == nil {
		return
	}
	sorts := s.sorts()
	if span.Prefix <= headerKey {
		yield(headerKey, &Row{Header: s.manager.queryResponse(q), Sort: sorts}, nil)
	}
	s.health.Scan(tx, span, func(key string, e *catalog.Entry, _ error) { // the health query has no filter
		nullEmptyLists(e)
		row := &Row{Entry: e, health: s.health}
		if token := s.plan.token; token != nil {
			row.denied, row.health = !s.health.Readable(token, e), nil
		}
		if sorts {
			row.Coord = coordinate.Find(tx, e.Node.Node)
		}
		yield(key, row, list.Verdict(q.Service.matches(e), nil))
	})
}

func (s *instanceSource) changed(c *list.Changes) {
	if s.health == nil {
		return
	}
	s.health.Changed(c)
	if s.sorts() {
		coordinate.MarkMoved(c)
	}
}

func (s *instanceSource) index(tx *state.Tx, scanned []list.Span, previous uint64) uint64 {
	defer s.manager.Timers.Execute.Since(s.started)
	if s.health == nil {
		return s.plan.index
	}
	index := max(s.plan.index, s.health.Index(tx, scanned, previous))
	if s.sorts() {
		index = max(index, coordinate.Index(tx))
	}
	return index
}
