package catalog

import (
	"slices"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view/list"
	"lictor/internal/view/rowset"
)

//go:generate go tool msgp -o servicelist_gen.go -tests=false -io=false

// A TaggedService is one row of the service list: a name with the sorted tags of all its instances.
type TaggedService struct {
	Name string
	Tags []string `msg:"Tags,allownil"`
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

// Services defines ServicesQuery. It reads the index of names and tags. Only a filter or node metadata makes it look at
// instances, and then at those of the services that changed.
func (s *Service) Services() list.Query[Services, *TaggedService, ServiceTags] {
	return list.Query[Services, *TaggedService, ServiceTags]{
		Shape: list.Shape[*TaggedService, ServiceTags]{
			Join: joinServices, Split: splitServices, Key: (*TaggedService).key,
			Member: func(t *TaggedService) (string, any) { return t.Name, t.Tags },
		},
		Open: openServices,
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
		rows = append(rows, &TaggedService{name, tags})
	}
	return rows, all.Filtered
}

func openServices(q *Services) (*list.Source[*TaggedService], error) {
	filter, err := NewFilter[*ServiceNode](q.Filter)
	if q.Peer != "" {
		return peerServiceList(q, filter), err
	}
	byInstance, tables := filter != nil || !q.NodeMeta.empty(), []string{instances.Name()}
	if byInstance {
		tables = append(tables, nodes.Name())
	}
	return &list.Source[*TaggedService]{
		Scan: func(tx *state.Tx, span list.Span, yield list.Yield[*TaggedService]) {
			for _, row := range indexedServices(tx, span.Prefix) {
				if !byInstance {
					yield(row.key(), row, nil)
				} else if found, excluded := row.restrict(tx, q.NodeMeta, filter); found {
					yield(row.key(), row, excluded)
				}
			}
		},
		Changed: func(c *list.Changes) {
			c.Each(instances, "names", func(key string) {
				if strings.IndexByte(key, 0) == len(key)-1 {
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
		Index:    func(tx *state.Tx, _ []list.Span, _ uint64) uint64 { return tx.Changed(tables...) },
		Readable: func(az acl.Authorizer, t *TaggedService) bool { return az.Allow(acl.Service, t.Name, acl.Read) },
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

// restrict reduces the tags to those of matching instances. found reports whether any instance runs on a node with the
// metadata, and excluded is nil if one of those matches the filter.
func (t *TaggedService) restrict(tx *state.Tx, meta Pairs, filter *Filter[*ServiceNode]) (found bool, excluded error) {
	matched := map[string]bool{}
	excluded = rowset.ErrNoMatch
	for i := range instances.Each(tx, "service", fold(t.Name)) {
		n := nodeWithMeta(tx, i.Node, meta)
		if n == nil || i.Service != t.Name {
			continue
		}
		found = true
		if keep, err := filter.Keep(serviceNode(n, i)); err != nil {
			return true, err
		} else if keep {
			excluded = nil
			for _, tag := range i.Tags {
				matched[tag] = true
			}
		}
	}
	t.Tags = slices.DeleteFunc(t.Tags, func(tag string) bool { return !matched[tag] })
	return found, excluded
}
