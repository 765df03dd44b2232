package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// catalogNames are Consul's names for the types of package catalog, for messages.
var catalogNames = map[string]string{
	"Register":    "RegisterRequest",
	"Deregister":  "DeregisterRequest",
	"Instance":    "NodeService",
	"Check":       "HealthCheck",
	"checkTarget": "HealthCheckDefinition",
	"Proxy":       "ConnectProxyConfig",
	"Connect":     "ServiceConnect",
}

// catalogHandler serves /v1/catalog, catalog usage and service virtual IPs.
type catalogHandler struct{ *Server }

// register handles PUT /v1/catalog/register. The datacenter is taken from the body only.
func (h catalogHandler) register(_ http.ResponseWriter, r *http.Request) (any, error) {
	var reg catalog.Register
	if err := h.decodeRequest(r, &reg, catalogNames); err != nil {
		return nil, err
	}
	if reg.Service != nil {
		reg.Service.NormalizePorts() // a 0.1.0 server ignores Ports
		// The RPC must not check this, because it also carries anti-entropy syncs of stored registrations.
		if err := configentry.CheckProxy(&reg.Service.Proxy); err != nil {
			return nil, err
		}
	}
	return countedCall(h.Server, r, catalog.RegisterMethod, reg.Datacenter, &reg)
}

// deregister handles PUT /v1/catalog/deregister.
func (h catalogHandler) deregister(_ http.ResponseWriter, r *http.Request) (any, error) {
	var d catalog.Deregister
	if err := h.decodeRequest(r, &d, catalogNames); err != nil {
		return nil, err
	}
	return countedCall(h.Server, r, catalog.DeregisterMethod, d.Datacenter, &d)
}

// countedCall makes a method call of the catalog, for which the body has said which datacenter is meant.
func countedCall[A, R any](s *Server, r *http.Request, m rpc.Method[A, R], datacenter string, args *A) (R, error) {
	count := s.counts[m.Name]
	count.ask()
	answer, err := m.Call(r.Context(), s.Caller, rpc.Header{Token: token(r), Datacenter: datacenter}, args)
	count.done(r, err)
	return answer, err
}

// datacenters handles GET /v1/catalog/datacenters, sorted by round-trip time.
func (h catalogHandler) datacenters(w http.ResponseWriter, r *http.Request) (any, error) {
	names, err := coordinate.NamesMethod.Call(r.Context(), h.Caller, rpc.Header{Token: token(r)}, &struct{}{})
	if err != nil {
		return nil, err
	}
	cacheable(w, r)
	h.counts[datacentersRead].ask()
	h.counts[datacentersRead].done(r, nil)
	return names, nil
}

// nodes handles GET /v1/catalog/nodes.
func (h catalogHandler) nodes(w http.ResponseWriter, r *http.Request) (any, error) {
	p := h.rowParameters(r)
	return serveCatalogQuery(h.Server, w, r, catalog.ForPeer(catalog.NodesQuery, p.peer), catalog.Nodes{NodeMeta: p.meta, Peer: p.peer, Filter: p.filter, Near: p.near, NearNamed: p.nearNamed})
}

// services handles GET /v1/catalog/services.
func (h catalogHandler) services(w http.ResponseWriter, r *http.Request) (any, error) {
	p := h.rowParameters(r)
	args := catalog.Services{NodeMeta: p.meta, Peer: p.peer, Filter: p.filter}
	cacheable(w, r)
	return serveCatalogQuery(h.Server, w, r, catalog.ForPeer(catalog.ServicesQuery, p.peer), args)
}

// service handles GET /v1/catalog/service/NAME.
func (h catalogHandler) service(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.serviceNodes(w, r, "/v1/catalog/service/", false)
}

// connect handles GET /v1/catalog/connect/NAME.
func (h catalogHandler) connect(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.serviceNodes(w, r, "/v1/catalog/connect/", true)
}

func (h catalogHandler) serviceNodes(w http.ResponseWriter, r *http.Request, path string, connect bool) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, path)
	if name == "" {
		return nil, errMissingServiceName
	}
	p := h.rowParameters(r)
	args := catalog.ServiceNodes{Service: name, Tags: p.tags, NodeMeta: p.meta, Peer: p.peer, Filter: p.filter, Near: p.near, NearNamed: p.nearNamed,
		Connect: connect, Imported: p.peer != "", MergeCentralConfig: parameters(r).Has("merge-central-config")}
	cacheable(w, r)
	return serveCatalogQuery(h.Server, w, r, catalog.ServiceNodesQuery, args)
}

// node handles GET /v1/catalog/node/NAME.
func (h catalogHandler) node(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/catalog/node/")
	if name == "" {
		return nil, errMissingNodeName
	}
	p := h.rowParameters(r)
	return serveCatalogQuery(h.Server, w, r, catalog.ForPeer(catalog.NodeQuery, p.peer), catalog.OnNode{Node: name, Peer: p.peer, Filter: p.filter})
}

// nodeServices handles GET /v1/catalog/node-services/NAME.
func (h catalogHandler) nodeServices(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/catalog/node-services/")
	if name == "" {
		return nil, errMissingNodeName
	}
	p := h.rowParameters(r)
	args := catalog.OnNode{Node: name, Peer: p.peer, Filter: p.filter, MergeCentralConfig: parameters(r).Has("merge-central-config")}
	cacheable(w, r)
	return serveCatalogQuery(h.Server, w, r, catalog.ForPeer(catalog.NodeServicesQuery, p.peer), args)
}

// gatewayServices handles GET /v1/catalog/gateway-services/NAME.
func (h catalogHandler) gatewayServices(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/catalog/gateway-services/")
	if name == "" {
		return nil, badRequest("Missing gateway name")
	}
	return serveCatalogQuery(h.Server, w, r, catalog.GatewayQuery, catalog.GatewayServices{Gateway: name})
}

var (
	errMissingServiceName = badRequest("Missing service name")
	errMissingNodeName    = badRequest("Missing node name")
)

// rowParameters are the parameters by which clients choose and sort rows.
type rowParameters struct {
	tags   catalog.List
	meta   catalog.Pairs
	filter string
	near   string
	peer   string

	nearNamed bool // near is not this agent's node
}

func (s *Server) rowParameters(r *http.Request) (p rowParameters) {
	if r.URL.RawQuery == "" {
		return p
	}
	q := parameters(r)
	p.tags = catalog.ListOf(q["tag"]...)
	p.meta = nodeMeta(q)
	p.filter, p.peer = q.Get("filter"), q.Get("peer")
	if p.near = q.Get("near"); p.near == "_agent" {
		p.near = s.Node
	}
	p.nearNamed = p.near != "" && p.near != s.Node
	return p
}

// nodeMeta reads ?node-meta=KEY:VALUE. Of several values for one key the last counts.
func nodeMeta(q url.Values) catalog.Pairs {
	if !q.Has("node-meta") {
		return catalog.Pairs{}
	}
	m := map[string]string{}
	for _, pair := range q["node-meta"] {
		key, value, _ := strings.Cut(pair, ":")
		m[key] = value
	}
	return catalog.PairsOf(m)
}

// serveCatalogQuery answers a query of the catalog, whose headers come with errors, too.
func serveCatalogQuery[A comparable, R any](s *Server, w http.ResponseWriter, r *http.Request, q rpc.Query[A, R], args A) (any, error) {
	opts, err := s.discoveryOptions(r)
	if err != nil {
		return nil, err
	}
	s.counts[q.Name].ask()
	answer, err := view.Read(r.Context(), s.Views, q, opts, args)
	s.counts[q.Name].done(r, err)
	if err != nil {
		writeMeta(w.Header(), 0, state.ReadMeta{})
		return nil, err
	}
	writeCatalogMeta(w.Header(), answer, opts)
	return writeAnswer(s, w, r, answer)
}

// Values of headers that are shared by all answers and never changed.
var (
	fromLeader     = []string{"leader"}
	fromAny        = []string{"stale"}
	fromConsistent = []string{"consistent"}
)

// writeCatalogMeta writes the headers of an answer, with those that only the catalog and what is made of it have.
func writeCatalogMeta[R any](h http.Header, answer view.Answer[R], opts *view.Options) {
	reportCache(h, answer.Hit)
	writeMeta(h, answer.Index(), answer.ReadMeta)
	switch {
	case opts.Consistency == state.Consistent:
		h["X-Consul-Effective-Consistency"] = fromConsistent
	case opts.Consistency == state.Stale && !answer.Refreshed:
		h["X-Consul-Effective-Consistency"] = fromAny
	default:
		h["X-Consul-Effective-Consistency"] = fromLeader
	}
	if answer.Filtered() && opts.Token != "" { // not disclosed to anonymous requests
		h["X-Consul-Results-Filtered-By-Acls"] = isTrue
	}
}

// usage handles GET /v1/operator/usage, with ?global for all datacenters.
func (h catalogHandler) usage(w http.ResponseWriter, r *http.Request) (any, error) {
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	answer, err := view.Read(r.Context(), h.Views, catalog.UsageQuery, opts, catalog.Count{})
	if err != nil {
		return nil, err
	}
	usage := map[string]catalog.Usage{cmp.Or(opts.Datacenter, h.Datacenter): answer.Value()}
	var failures map[string]string
	if parameters(r).Has("global") {
		if failures, err = h.addUsage(r.Context(), usage, *opts); err != nil {
			return nil, err
		}
	}
	writeCatalogMeta(w.Header(), answer, opts)
	return usageAnswer{
		ConsistencyLevel:  w.Header()["X-Consul-Effective-Consistency"][0],
		Index:             answer.Index(),
		KnownLeader:       answer.KnownLeader,
		LastContact:       answer.LastContact.Milliseconds(),
		Usage:             usage,
		FailedDatacenters: failures,
	}, nil
}

// addUsage adds the usage of the remaining datacenters, and returns the error of each one that could not be read.
func (h catalogHandler) addUsage(ctx context.Context, usage map[string]catalog.Usage, opts view.Options) (map[string]string, error) {
	names, err := coordinate.NamesMethod.Call(ctx, h.Caller, rpc.Header{Token: opts.Token}, &struct{}{})
	if err != nil {
		return nil, err
	}
	opts.MinIndex = 0
	failures := map[string]string{}
	for _, name := range names {
		if _, ok := usage[name]; ok {
			continue
		}
		opts.Datacenter = name
		answer, err := view.Read(ctx, h.Views, catalog.UsageQuery, &opts, catalog.Count{})
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil:
			h.Log.Warn("omitting datacenter from usage report", "datacenter", name, "error", err)
			failures[name] = err.Error()
		default:
			usage[name] = answer.Value()
		}
	}
	return failures, nil
}

// A usageAnswer is what /v1/operator/usage shows.
type usageAnswer struct {
	Backend               int
	ConsistencyLevel      string
	Index                 uint64
	KnownLeader           bool
	LastContact           int64 // milliseconds
	NotModified           bool
	ResultsFilteredByACLs bool
	Usage                 map[string]catalog.Usage
	FailedDatacenters     map[string]string `json:",omitempty"` // the error of each datacenter missing from Usage
}
