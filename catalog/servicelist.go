package catalog

import (
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/state"
	"lictor/internal/view/list"
)

//go:generate go tool msgp -o servicelist_gen.go -tests=false -io=false

// A TaggedService is one row of the service list: a name with the sorted tags of all its instances.
type TaggedService struct {
	Name string
	Tags []string `msg:"Tags,allownil"`

	hidden   bool // the row represents the service's instances on nodes that the token may not read
	revision uint64
}

func (t *TaggedService) key() string { return state.Key(t.Name) }

// nameAndTags returns an instance's keys in the "names" index: "NAME\x00", and "NAME\x00=TAG" for each tag.
func (i *Instance) nameAndTags() []string {
	keys := append(make([]string, 0, 1+len(i.Tags)), state.Key(i.Service))
	for _, tag := range i.Tags {
		keys = append(keys, keys[0]+"="+tag)
	}
	return keys
}

// Services defines ServicesQuery. It reads the index of names and tags. Only a filter, node metadata or a token that may
// not read all nodes makes it look at instances, and then at those of the services that changed.
func (s *Service) Services() list.Query[Services, *TaggedService, ServiceTags] {
	return list.Query[Services, *TaggedService, ServiceTags]{
		Shape: list.Shape[*TaggedService, ServiceTags]{
			Join: joinServices, Split: splitServices, Key: (*TaggedService).key,
			Member: func(t *TaggedService) (string, any) { return t.Name, t.Tags },
		},
		Open:    func(q *Services) (*list.Source[*TaggedService], error) { return openServices(acl.AllowAll(), q) },
		OpenFor: openServices,
		PerToken: func(az acl.Authorizer, q *Services) bool {
			return !readsAllNodes(az) || selectsHidden(az, "", q.NodeMeta) || q.Peer != "" && !readsCatalog(az)
		},
	}
}

func joinServices(rows []*TaggedService, filtered bool) ServiceTags {
	all := ServiceTags{Tags: make(Lists, len(rows)), Filtered: filtered}
	for _, row := range rows {
		all.Tags[row.Name] = row.Tags
	}
	return all
}

func splitServices(all ServiceTags) (rows []*TaggedService, filtered bool) {
	for name, tags := range all.Tags {
		rows = append(rows, &TaggedService{Name: name, Tags: tags})
	}
	return rows, all.Filtered
}

func openServices(az acl.Authorizer, q *Services) (*list.Source[*TaggedService], error) {
	filter, err := NewFilter[*ServiceNode](q.Filter)
	if q.Peer != "" {
		return peerServiceList(az, q, filter), err
	}
	byInstance, tables := filter != nil || !q.NodeMeta.empty() || !readsAllNodes(az), []string{instances.Name()}
	if byInstance {
		tables = append(tables, nodes.Name())
	}
	query := newTagQuery(az, q, filter)
	return &list.Source[*TaggedService]{
		FilterSize: filter.Size(),
		Scan: func(tx *state.Tx, span list.Span, yield list.Yield[*TaggedService]) {
			for _, row := range indexedServices(tx, span.Prefix) {
				if byInstance && az.Allow(acl.Service, row.Name, acl.Read) {
					query.scan(tx.Work(), row.Name, namedEntries(tx, row.Name), yield)
				} else {
					// This saves reading the instances. Check results move this index too, but cause no scan.
					row.revision = watchIndex(tx, serviceIndex, row.Name)
					yield(row.key(), row, nil)
				}
			}
		},
		Changed: func(c *list.Changes) {
			marked := map[string]bool{} // many instances of one service must not cause a scan of all services
			c.Each(instances, "names", func(key string) {
				if strings.IndexByte(key, 0) == len(key)-1 && !marked[key] {
					marked[key] = true
					c.MarkPrefix(key)
				}
			})
			if byInstance {
				c.Each(nodes, "id", func(node string) {
					for i := range instances.Prefix(c.Tx, "id", node) {
						c.MarkPrefix(state.Key(i.Service))
					}
				})
			}
		},
		Index: func(tx *state.Tx, _ []list.Span, _ uint64) uint64 { return tx.Changed(tables...) },
		Readable: func(az acl.Authorizer, t *TaggedService) bool {
			return !t.hidden && az.Allow(acl.Service, t.Name, acl.Read)
		},
	}, err
}

// indexedServices reads the services whose keys start with prefix from the "names" index.
func indexedServices(tx *state.Tx, prefix string) (rows []*TaggedService) {
	for key := range instances.Distinct(tx, "names", prefix) {
		name, rest, _ := strings.Cut(key, "\x00")
		if len(rows) == 0 || rows[len(rows)-1].Name != name {
			rows = append(rows, &TaggedService{Name: name, Tags: []string{}})
		}
		if tag, ok := strings.CutPrefix(rest, "="); ok {
			row := rows[len(rows)-1]
			row.Tags = append(row.Tags, tag)
		}
	}
	return rows
}

// namedEntries iterates over the instances with exactly this service name, including case, without their checks.
func namedEntries(tx *state.Tx, service string) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for i := range instances.Each(tx, "service", state.FoldKey(service)) {
			if n := FindNode(tx, i.Node); n != nil && i.Service == service && !yield(Entry{Node: n, Service: i}) {
				return
			}
		}
	}
}

// A tagQuery selects the instances whose tags the service list shows.
type tagQuery struct {
	az     acl.Authorizer
	meta   Pairs
	filter *Filter[*ServiceNode]
	seed   maphash.Seed // for revisions
}

func newTagQuery(az acl.Authorizer, q *Services, filter *Filter[*ServiceNode]) tagQuery {
	return tagQuery{az, q.NodeMeta, filter, maphash.MakeSeed()}
}

// scan yields the row of a service with the tags of its readable, matching instances. If others are hidden, it also yields
// a row that no token may read, which sets the "filtered by ACLs" flag.
func (q tagQuery) scan(w *fairqueue.Work, service string, entries iter.Seq[Entry], yield list.Yield[*TaggedService]) {
	tags := map[string]bool{}
	var hidden, matched bool
	var failure error
	var revision uint64
	for e := range entries {
		w.Count(fairqueue.LookupCost)
		if !e.Readable(q.az) {
			hidden = true
		} else if keep, err := q.keep(w, &e); err != nil {
			failure = err
		} else if keep {
			matched = true
			revision += e.Service.definitionHash(q.seed)
			for _, tag := range e.Service.Tags {
				tags[tag] = true
			}
		}
	}
	row := &TaggedService{Name: service, Tags: slices.AppendSeq([]string{}, maps.Keys(tags)), revision: revision}
	slices.Sort(row.Tags)
	yield(row.key(), row, list.Verdict(matched, failure))
	if hidden {
		yield(row.key()+"hidden", &TaggedService{Name: service, hidden: true}, nil)
	}
}

func (q tagQuery) keep(w *fairqueue.Work, e *Entry) (bool, error) {
	if found := q.meta.subsetOf(e.Node.Meta); !found || q.filter == nil {
		return found, nil
	}
	return q.filter.KeepFor(w, e.ServiceNode())
}
