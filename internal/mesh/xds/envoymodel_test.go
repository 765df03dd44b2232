package xds

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	aggregatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/aggregate/v3"
	httpauthzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	networkauthzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/ext_authz/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpproxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"
)

const envoyDrainTime = 600 * time.Second

var modelCallers = []string{"billing", "db", "ui"}

// A modelEnvoy is a sidecar that outlives its streams. It rejects every resource with the text "/rejected". It needs a synctest bubble.
type modelEnvoy struct {
	t                *testing.T
	series           uint32
	id, node         string
	refusesListeners bool   // as for a mistake in the access log's format
	afterUpdate      func() // checks what must hold at all times

	withholdsACKs bool       // of clusters, as while one of them lacks endpoints
	withheld      []*request // until releaseACKs
	created       int        // clusters, each of which keeps Envoy busy

	stream     *modelStream
	versions   map[string]map[string]string // by type and name
	subscribed map[string][]string          // by type
	clusters   map[string]*clusterv3.Cluster
	ports      map[string][]uint32 // of each cluster's endpoints
	routes     map[string][]string // that each listener names
	filters    map[string]string   // encoded, by name
	lastFilter map[string]string   // Envoy ignores a filter that equals the last one, even if it rejected that
	chains     []*modelChain       // of the public listener; only the last can be active
}

// A modelChain is a filter chain with its open connections.
type modelChain struct {
	listener    string // encoded
	discovered  []string
	inline      []string // the encoded RBAC filters
	authorizers []string // clusters
	callers     map[string]bool
	closesAt    time.Time // zero while it is active
}

type modelStream struct {
	transport
	ctx       context.Context
	cancel    func()
	requests  chan *request
	responses chan *response
}

func (s *modelStream) Context() context.Context { return s.ctx }
func (s *modelStream) Send(r *response) error   { s.responses <- r; return nil }
func (s *modelStream) Recv() (*request, error) {
	select {
	case r := <-s.requests:
		return r, nil
	case <-s.ctx.Done():
		return nil, s.ctx.Err()
	}
}

func newModelEnvoy(t *testing.T, series uint32) *modelEnvoy {
	return &modelEnvoy{t: t, series: series, id: "web-proxy", afterUpdate: func() {}, subscribed: map[string][]string{},
		versions: map[string]map[string]string{clusterType: {}, endpointType: {}, listenerType: {}, routeType: {}, filterType: {}},
		routes:   map[string][]string{},
		clusters: map[string]*clusterv3.Cluster{}, ports: map[string][]uint32{}, filters: map[string]string{}, lastFilter: map[string]string{}}
}

// connect opens a stream. It leaves the last one open, as after a network failure that only Envoy has noticed.
func (e *modelEnvoy) connect(server *Server) {
	s := &modelStream{requests: make(chan *request, 10), responses: make(chan *response, 1000)}
	ctx, cancel := context.WithCancel(e.t.Context())
	ended := make(chan struct{})
	s.ctx, s.cancel = ctx, func() { cancel(); <-ended }
	e.t.Cleanup(s.cancel)
	go func() { server.DeltaAggregatedResources(s); close(ended) }()
	e.stream = s
	metadata := &structpb.Struct{Fields: map[string]*structpb.Value{"node_name": structpb.NewStringValue(e.node)}}
	node := &corev3.Node{Id: e.id, Metadata: metadata, UserAgentName: "envoy", UserAgentVersionType: &corev3.Node_UserAgentBuildVersion{
		UserAgentBuildVersion: &corev3.BuildVersion{Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: e.series}}}}
	for _, typeURL := range []string{clusterType, endpointType, listenerType, routeType, filterType} {
		if names := e.subscribed[typeURL]; len(names) > 0 || typeURL == clusterType || typeURL == listenerType {
			e.send(&request{Node: node, TypeUrl: typeURL, ResourceNamesSubscribe: names, InitialResourceVersions: maps.Clone(e.versions[typeURL])})
		}
	}
}

func (e *modelEnvoy) send(r *request) {
	e.stream.requests <- r
	synctest.Wait()
}

// answer handles at most n of the responses that arrive without time passing.
func (e *modelEnvoy) answer(n int) {
	for synctest.Wait(); n > 0 && len(e.stream.responses) > 0; n-- {
		e.handle(<-e.stream.responses)
	}
}

// run answers all responses for a while.
func (e *modelEnvoy) run(d time.Duration) {
	for end := time.After(d); ; {
		select {
		case r := <-e.stream.responses:
			e.handle(r)
		case <-end:
			e.answer(1000)
			e.updateSubscriptions()
			return
		}
	}
}

func (e *modelEnvoy) handle(r *response) {
	synctest.Wait()
	reply := e.apply(r)
	e.updateSubscriptions()
	if e.withholdsACKs && r.TypeUrl == clusterType {
		e.withheld = append(e.withheld, reply)
		return
	}
	e.send(reply)
}

func (e *modelEnvoy) releaseACKs() {
	for _, reply := range e.withheld {
		e.send(reply)
	}
	e.withholdsACKs, e.withheld = false, nil
}

func (e *modelEnvoy) apply(r *response) *request {
	reply := &request{TypeUrl: r.TypeUrl, ResponseNonce: r.Nonce}
	for _, x := range r.Resources {
		if !e.accept(r.TypeUrl, x) {
			reply.ErrorDetail = status.New(codes.Internal, "no").Proto()
		}
	}
	for _, x := range r.Resources {
		if reply.ErrorDetail == nil {
			e.versions[r.TypeUrl][x.Name] = x.Version
		}
	}
	for _, name := range r.RemovedResources {
		delete(e.versions[r.TypeUrl], name)
		delete(e.routes, name)
		if r.TypeUrl == clusterType {
			delete(e.clusters, name)
			delete(e.ports, name)
		} else if name == publicListener {
			e.drain()
		}
	}
	for _, caller := range modelCallers {
		if c := e.active(); c != nil && e.admits(c, caller) {
			c.callers[caller] = true
		}
	}
	e.afterUpdate()
	return reply
}

func (e *modelEnvoy) accept(typeURL string, x *discoveryv3.Resource) bool {
	body := string(x.Resource.Value)
	if typeURL == filterType {
		if body == e.lastFilter[x.Name] {
			return true
		}
		e.lastFilter[x.Name] = body
	}
	if strings.Contains(body, "/rejected") || (typeURL == listenerType && e.refusesListeners) {
		return false
	}
	switch m := e.unpack(x.Resource).(type) {
	case *clusterv3.Cluster:
		if e.clusters[x.Name] == nil {
			e.created++
		}
		e.clusters[x.Name] = m
	case *routev3.RouteConfiguration:
		e.requireRouted(m)
	case *endpointv3.ClusterLoadAssignment:
		e.ports[x.Name] = nil
		for _, endpoint := range m.Endpoints[0].LbEndpoints {
			e.ports[x.Name] = append(e.ports[x.Name], endpoint.GetEndpoint().Address.GetSocketAddress().GetPortValue())
		}
	case *corev3.TypedExtensionConfig:
		e.filters[x.Name] = body
	case *listenerv3.Listener:
		e.addListener(m)
		if c := e.active(); x.Name == publicListener && (c == nil || c.listener != body) {
			e.drain()
			c = &modelChain{listener: body, callers: map[string]bool{}}
			for _, f := range m.FilterChains[0].Filters {
				e.addFilter(c, f.Name, f.GetTypedConfig())
			}
			e.chains = append(e.chains, c)
		}
	}
	return true
}

// addListener records the routes of a listener, and requires the clusters that it names.
func (e *modelEnvoy) addListener(l *listenerv3.Listener) {
	e.routes[l.Name] = nil
	for _, chain := range l.FilterChains {
		switch m := e.unpack(chain.Filters[len(chain.Filters)-1].GetTypedConfig()).(type) {
		case *tcpproxyv3.TcpProxy:
			e.requireCluster(m.GetCluster())
		case *hcmv3.HttpConnectionManager:
			e.requireRouted(m.GetRouteConfig())
			if rds := m.GetRds(); rds != nil {
				e.routes[l.Name] = append(e.routes[l.Name], rds.RouteConfigName)
			}
		}
	}
}

func (e *modelEnvoy) requireRouted(routes *routev3.RouteConfiguration) {
	for _, host := range routes.GetVirtualHosts() {
		for _, route := range host.Routes {
			e.requireCluster(route.GetRoute().GetCluster())
		}
	}
}

func (e *modelEnvoy) requireCluster(name string) {
	if name != "" && name != "unsupported_config" && e.clusters[name] == nil {
		e.t.Fatalf("a route or listener arrived before the cluster %s", name)
	}
	if custom := e.clusters[name].GetClusterType(); custom != nil {
		for _, member := range e.unpack(custom.TypedConfig).(*aggregatev3.ClusterConfig).Clusters {
			e.requireCluster(member)
		}
	}
}

func (e *modelEnvoy) unpack(packed *anypb.Any) any {
	m, err := packed.UnmarshalNew()
	if err != nil {
		e.t.Fatal(err)
	}
	return m
}

func (e *modelEnvoy) addFilter(c *modelChain, name string, config *anypb.Any) {
	if config == nil {
		c.discovered = append(c.discovered, name)
		return
	}
	switch m := e.unpack(config).(type) {
	case *hcmv3.HttpConnectionManager:
		for _, f := range m.HttpFilters {
			e.addFilter(c, f.Name, f.GetTypedConfig())
		}
	case *httpauthzv3.ExtAuthz:
		c.authorizers = append(c.authorizers, m.GetGrpcService().GetEnvoyGrpc().ClusterName)
	case *networkauthzv3.ExtAuthz:
		c.authorizers = append(c.authorizers, m.GrpcService.GetEnvoyGrpc().ClusterName)
	default:
		if strings.HasSuffix(name, ".rbac") {
			c.inline = append(c.inline, string(config.Value))
		}
	}
}

func (e *modelEnvoy) active() *modelChain {
	if n := len(e.chains); n > 0 && e.chains[n-1].closesAt.IsZero() {
		return e.chains[n-1]
	}
	return nil
}

func (e *modelEnvoy) drain() {
	if c := e.active(); c != nil {
		c.closesAt = time.Now().Add(envoyDrainTime)
	}
}

// openChains returns the chains that may have connections.
func (e *modelEnvoy) openChains() []*modelChain {
	e.chains = slices.DeleteFunc(e.chains, func(c *modelChain) bool { return !c.closesAt.IsZero() && time.Now().After(c.closesAt) })
	return e.chains
}

// admits relies on the default policy deny, under which rules name only the callers that they allow.
func (e *modelEnvoy) admits(c *modelChain, caller string) bool {
	rules := slices.Clone(c.inline)
	for _, name := range c.discovered {
		if strings.HasSuffix(name, ".rbac") {
			rules = append(rules, e.filters[name])
		}
	}
	return !slices.ContainsFunc(rules, func(r string) bool { return !strings.Contains(r, "/svc/"+caller+"$") })
}

func (e *modelEnvoy) updateSubscriptions() {
	var clusters, filters []string
	for name, c := range e.clusters {
		if c.GetType() == clusterv3.Cluster_EDS {
			clusters = append(clusters, name)
		}
	}
	for _, c := range e.openChains() {
		filters = append(filters, c.discovered...)
	}
	e.subscribe(endpointType, clusters)
	e.subscribe(filterType, filters)
	e.subscribe(routeType, slices.Concat(slices.Collect(maps.Values(e.routes))...))
}

func (e *modelEnvoy) subscribe(typeURL string, names []string) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	without := func(all, some []string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(some, name) })
	}
	added, removed := without(names, e.subscribed[typeURL]), without(e.subscribed[typeURL], names)
	for _, name := range removed {
		delete(e.versions[typeURL], name)
		delete(e.filters, name)
		delete(e.lastFilter, name)
	}
	if e.subscribed[typeURL] = names; len(added)+len(removed) > 0 {
		e.send(&request{TypeUrl: typeURL, ResourceNamesSubscribe: added, ResourceNamesUnsubscribe: removed})
	}
}
