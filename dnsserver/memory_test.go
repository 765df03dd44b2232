package dnsserver

import (
	"context"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// memory is an in-memory Lookup for datacenter dc1. Any change makes all earlier results stale.
type memory struct {
	mu       sync.Mutex
	current  *generation
	nodes    map[string]*catalog.Node
	services map[string][]registered
	virtual  map[string]netip.Addr
	lookups  atomic.Int64
	fail     error
}

type registered struct {
	Node    *catalog.Node
	Service *catalog.Instance
	Status  string
}

func (r registered) instance() Instance { return Instance{r.Node, serviceOf(r.Service), r.Status} }

type generation struct{ stale atomic.Bool }

func (m *generation) Fresh() bool { return !m.stale.Load() }

func newMemory() *memory {
	return &memory{current: &generation{}, nodes: map[string]*catalog.Node{}, services: map[string][]registered{}, virtual: map[string]netip.Addr{}}
}

// change runs do under the lock and invalidates earlier results.
func (m *memory) change(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
	m.current.stale.Store(true)
	m.current = &generation{}
}

func (m *memory) node(n *catalog.Node) *catalog.Node {
	n.Datacenter = "dc1"
	m.change(func() { m.nodes[strings.ToLower(n.Node)] = n })
	return n
}

func (m *memory) service(n *catalog.Node, s *catalog.Instance, status string) {
	m.change(func() {
		m.services[strings.ToLower(s.Service)] = append(m.services[strings.ToLower(s.Service)], registered{n, s, status})
	})
}

func lookupResult[T any](m *memory, scope *Scope, find func() T) (Result[T], error) {
	m.lookups.Add(1)
	m.mu.Lock()
	defer m.mu.Unlock()
	if scope.Datacenter != "" && scope.Datacenter != "dc1" {
		return Result[T]{}, rpc.ErrNoDatacenter
	}
	if m.fail != nil {
		return Result[T]{}, m.fail
	}
	return Result[T]{Value: find(), Freshness: m.current}, nil
}

func (m *memory) Service(_ context.Context, scope *Scope, q ServiceRequest) (Result[[]Instance], error) {
	return lookupResult(m, scope, func() (out []Instance) {
		if q.Ingress {
			return nil
		}
		if q.Connect {
			for _, all := range m.services {
				for _, i := range all {
					if i.Service.Proxy.DestinationServiceName == q.Name {
						out = append(out, i.instance())
					}
				}
			}
			return out
		}
		for _, i := range m.services[q.Name] {
			if q.Tag == "" || tagged(i.Service.Tags, q.Tag) {
				out = append(out, i.instance())
			}
		}
		return out
	})
}

func tagged(tags []string, tag string) bool {
	for _, t := range tags {
		if strings.EqualFold(t, tag) {
			return true
		}
	}
	return false
}

func (m *memory) Node(_ context.Context, scope *Scope, name string) (Result[*catalog.Node], error) {
	return lookupResult(m, scope, func() *catalog.Node {
		if scope.Peer != "" {
			return nil
		}
		return m.nodes[name]
	})
}

func (m *memory) Address(_ context.Context, scope *Scope, addr netip.Addr) (Result[Owner], error) {
	return lookupResult(m, scope, func() (o Owner) {
		for _, n := range m.nodes {
			if n.Address == addr.String() {
				o.Nodes = append(o.Nodes, n.Node)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(m.services)) {
			for _, i := range m.services[name] {
				if i.Service.Address == addr.String() {
					o.Services = append(o.Services, name)
				}
			}
		}
		return o
	})
}

func (m *memory) Virtual(_ context.Context, scope *Scope, service string) (Result[netip.Addr], error) {
	return lookupResult(m, scope, func() netip.Addr { return m.virtual[path.Join(scope.Peer, service)] })
}

func (m *memory) Query(context.Context, *Scope, QueryRequest) (Result[*QueryResult], error) {
	return Result[*QueryResult]{Freshness: m.current}, nil
}
