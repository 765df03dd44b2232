package proxystate

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/problem"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/peering"
	"lictor/internal/peering/peermesh"
	"lictor/internal/state"
	"lictor/internal/test/kit/testca"
	"lictor/internal/view"
)

const (
	writeWeb     = `service "web" { policy = "write" } `
	readServices = `service_prefix "" { policy = "read" } `
	readNodes    = `node_prefix "" { policy = "read" } `
	webIdentity  = writeWeb + readServices + readNodes

	// allowed is how describe shows the sidecar of "web" at first.
	allowed = "billing:allow db:1"
)

// A cluster is a Manager with the servers that it reads from. It needs a synctest bubble. At first, the proxy is a sidecar of "web"
// with the upstream "db", and is registered with the token "old".
type cluster struct {
	*testing.T
	manager *Manager
	entries *configentry.Service
	catalog *catalog.Service
	logged  bytes.Buffer

	peerMesh bool // the cluster has used mesh traffic between peers; set it before a proxy connects or a peering changes

	editRoots func(*ca.Roots) // runs under mu, and again when a node changes; may be nil

	mu         sync.Mutex        // guards the fields below
	tokens     map[string]string // rules by secret
	down       bool
	releases   peering.Agents
	registered Registration
	changed    chan struct{}
}

func newCluster(t *testing.T) *cluster {
	log, err := state.NewLocal(1, slices.Concat(configentry.Tables(), catalog.Tables(), ca.Tables(), peering.Tables(), peering.MeshTables())...)
	c := &cluster{T: t, tokens: map[string]string{"old": webIdentity, "new": webIdentity}, changed: make(chan struct{})}
	c.check(err)
	c.check(testca.Ensure(t.Context(), log, "11111111-2222-3333-4444-555555555555", time.Now()))
	c.entries, c.catalog = &configentry.Service{Log: log}, &catalog.Service{Log: log, Datacenter: "dc1", Gateways: configentry.Gateways{}}
	views := view.New(view.Config{Log: log, Datacenter: "dc1", Resolve: c.resolve})
	view.Handle(views, ca.RootsQuery, c.roots)
	view.Handle(views, peermesh.PeersQuery.Query, peermesh.Peers)
	view.Handle(views, peermesh.CallersQuery.Query, peermesh.Service{Datacenter: "dc1"}.Callers)
	view.Handle(views, catalog.GatewayQuery, c.catalog.GatewayServices)
	view.HandleList(views, catalog.ServiceHealthQuery, c.catalog.ServiceHealth())
	view.Handle(views, configentry.GetQuery, c.entries.Get)
	view.HandleList(views, configentry.ListQuery, c.entries.List())
	view.Handle(views, configentry.MatchQuery, c.entries.Match)
	view.Handle(views, discoverychain.Query, discoverychain.Service{Datacenter: "dc1"}.Get)
	c.manager = NewManager(Options{Views: views, Log: slog.New(slog.NewTextHandler(&c.logged, nil)), Local: c.local, Leaf: c.leaf,
		DefaultToken: func() string { return "" }, Node: "n", Datacenter: "dc1", Agents: c.agents,
		Problems: problem.NewTracker(slog.New(slog.DiscardHandler), problem.Kinds())})
	t.Cleanup(func() { c.manager.Wait(); views.Stop() })
	c.intend("allow")
	c.addSidecar("db", "n1")
	c.register(sidecarOf("web"), "old")
	return c
}

func (c *cluster) roots(tx *state.Tx, az acl.Authorizer, q *struct{}) (*ca.Roots, uint64, error) {
	roots, index, err := (&ca.Service{Log: c.catalog.Log, Enabled: true}).Roots(tx, az, q)
	if err == nil {
		_, at := catalog.PeerMeshes(tx)
		roots.PeerMesh, index = c.peerMesh, max(index, at)
	}
	if err == nil && c.editRoots != nil {
		c.update(func() { c.editRoots(roots) })
		index = max(index, tx.Changed("nodes"))
	}
	return roots, index, err
}

func sidecarOf(service string) *catalog.Instance {
	return &catalog.Instance{Kind: catalog.ConnectProxy, Service: service + "-proxy", Port: 21000,
		Proxy: catalog.Proxy{DestinationServiceName: service, Upstreams: []catalog.Upstream{{DestinationName: "db", LocalBindPort: 1}}}}
}

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *cluster) register(proxy *catalog.Instance, token string) {
	c.update(func() {
		close(c.changed)
		c.registered, c.changed = Registration{Service: proxy, Token: token}, make(chan struct{})
	})
}

func (c *cluster) local(string) (Registration, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.registered, c.changed
}

func (c *cluster) agents() peering.Agents {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.releases
}

type leasedToken struct {
	acl.Authorizer
	*acl.Lease
}

func authorizer(rules string) acl.Authorizer {
	return &acl.TokenAuthorizer{PolicySet: acl.NewPolicySet([]acl.PolicySource{{Name: "p", Rules: rules}}, acl.Defaults{})}
}

// resolve returns a short lease, so that every subscription notices a changed token or an outage.
func (c *cluster) resolve(_ context.Context, token string) (acl.Authorizer, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rules, exists := c.tokens[token]
	switch {
	case c.down:
		return nil, context.DeadlineExceeded
	case !exists:
		return nil, acl.ErrNotFound
	}
	return leasedToken{authorizer(rules), acl.NewLease(5 * time.Second)}, nil
}

func (c *cluster) leaf(ctx context.Context, opts *view.Options, service string) (*ca.Leaf, error) {
	if opts.MinIndex > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
	az, err := c.resolve(ctx, opts.Token)
	if err != nil {
		return nil, err
	}
	return &ca.Leaf{Service: service, ModifyIndex: 1}, acl.Require(az, acl.Service, service, acl.Write)
}

func (c *cluster) put(text string) {
	c.Helper()
	var form configentry.Form
	c.check(json.Unmarshal([]byte(text), &form))
	entry, err := configentry.Parse(form)
	c.check(err)
	_, err = c.entries.Put(c.Context(), acl.AllowAll(), &configentry.Put{Entry: *entry})
	c.check(err)
}

func (c *cluster) intend(action string) {
	c.put(`{"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "billing", "Action": "` + action + `"}]}`)
}

func (c *cluster) addSidecar(service, node string) {
	_, err := c.catalog.Register(c.Context(), acl.AllowAll(), &catalog.Register{Node: node, Address: "192.0.2.1", Service: sidecarOf(service)})
	c.check(err)
}

// A proxy stands for an xDS stream.
type proxy struct {
	*cluster
	watch *Watch
	az    acl.Authorizer
	last  string

	describe func(*Snapshot, error) string
}

func (c *cluster) connect(id Identity) *proxy {
	id.ID = "proxy"
	p := &proxy{cluster: c, watch: c.manager.Watch(id), describe: describe}
	c.update(func() { p.az = authorizer(c.tokens[id.Token]) })
	c.Cleanup(p.close)
	return p
}

func (p *proxy) close() {
	if p.watch != nil {
		p.watch.Close()
		p.watch = nil
	}
}

// expect follows the watch until every source has retried, and compares all changes that it publishes meanwhile.
func (p *proxy) expect(want ...string) {
	p.Helper()
	var got []string
	for end := time.After(3 * maxBackoff); end != nil; {
		select {
		case <-p.watch.Changed():
			if text := p.describe(p.watch.Snapshot(p.az)); text != "" && text != p.last {
				got, p.last = append(got, text), text
			}
		case <-end:
			end = nil
		}
	}
	synctest.Wait()
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		p.Fatalf("published %q, want %q", got, want)
	}
}

// describe lists a snapshot's intentions, and the number of instances of each upstream.
func describe(s *Snapshot, err error) string {
	if err != nil {
		return "error"
	}
	if s == nil {
		return ""
	}
	var parts []string
	for _, i := range s.Intentions {
		parts = append(parts, fmt.Sprint(i.SourceName, ":", i.Action))
	}
	upstreams := s.Upstreams
	for _, l := range s.Ingress.Listeners {
		for _, service := range l.Services {
			upstreams = append(upstreams, service.Upstream)
		}
	}
	for _, u := range upstreams {
		for _, t := range u.Targets {
			parts = append(parts, fmt.Sprint(t.Instances.Service, ":", len(s.Endpoints[t.Instances])))
		}
	}
	return strings.Join(parts, " ")
}

// subscriptions counts the manager's sources.
func (c *cluster) subscriptions() int {
	synctest.Wait()
	c.manager.mu.Lock()
	defer c.manager.mu.Unlock()
	return len(c.manager.sources)
}

func inCluster(t *testing.T, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) { test(newCluster(t)) })
}
