package httpapi

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"lictor/catalog"
	"lictor/internal/view"
)

// healthHandler serves /v1/health.
type healthHandler struct{ *Server }

// node handles GET /v1/health/node/NAME.
func (h healthHandler) node(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/health/node/")
	if name == "" {
		return nil, errMissingNodeName
	}
	p := h.rowParameters(r)
	return serveCatalogQuery(h.Server, w, r, catalog.NodeChecksQuery, catalog.NodeChecks{Node: name, Peer: p.peer, Filter: p.filter})
}

// checks handles GET /v1/health/checks/NAME.
func (h healthHandler) checks(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/health/checks/")
	if name == "" {
		return nil, errMissingServiceName
	}
	p := h.rowParameters(r)
	return serveCatalogQuery(h.Server, w, r, catalog.ServiceChecksQuery,
		catalog.ServiceChecks{Service: name, NodeMeta: p.meta, Peer: p.peer, Filter: p.filter, Near: p.near, NearNamed: p.nearNamed})
}

// state handles GET /v1/health/state/STATE.
func (h healthHandler) state(w http.ResponseWriter, r *http.Request) (any, error) {
	status := strings.TrimPrefix(r.URL.Path, "/v1/health/state/")
	if status == "" {
		return nil, badRequest("Missing check state")
	}
	p := h.rowParameters(r)
	return serveCatalogQuery(h.Server, w, r, catalog.ChecksInStateQuery,
		catalog.ChecksInState{State: status, NodeMeta: p.meta, Peer: p.peer, Filter: p.filter, Near: p.near, NearNamed: p.nearNamed})
}

// A healthEndpoint selects the instances that a health query returns: the service's own, its mesh-capable ones or its ingress
// gateways.
type healthEndpoint struct {
	path             string
	connect, ingress bool
}

var (
	serviceEndpoint = &healthEndpoint{path: "/v1/health/service/"}
	connectEndpoint = &healthEndpoint{path: "/v1/health/connect/", connect: true}
	ingressEndpoint = &healthEndpoint{path: "/v1/health/ingress/", ingress: true}
)

// service handles GET /v1/health/service/NAME.
func (h healthHandler) service(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.serviceHealth(w, r, serviceEndpoint)
}

// connect handles GET /v1/health/connect/NAME.
func (h healthHandler) connect(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.serviceHealth(w, r, connectEndpoint)
}

// ingress handles GET /v1/health/ingress/NAME.
func (h healthHandler) ingress(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.serviceHealth(w, r, ingressEndpoint)
}

func (h healthHandler) serviceHealth(w http.ResponseWriter, r *http.Request, endpoint *healthEndpoint) (any, error) {
	q, err := h.parseServiceQuery(r, endpoint)
	if err != nil {
		return nil, err
	}
	result, err := view.Read(r.Context(), h.Views, catalog.ServiceHealthQuery, q.opts, q.args)
	if err != nil {
		return nil, err
	}
	markCacheable(w, r)
	writeCatalogMeta(h.Server, w, r, result, q.opts)
	if q.stream {
		w.Header()["X-Consul-Query-Backend"] = backendStreaming
	}
	return writeResult(h.Server, w, r, result)
}

// A healthQuery is a parsed service health request.
type healthQuery struct {
	args   catalog.ServiceHealth
	opts   *view.Options
	stream bool // Consul would use its streaming backend
}

func (h healthHandler) parseServiceQuery(r *http.Request, endpoint *healthEndpoint) (*healthQuery, error) {
	q := &healthQuery{args: catalog.ServiceHealth{Connect: endpoint.connect, Ingress: endpoint.ingress}}
	if q.args.Service = strings.TrimPrefix(r.URL.Path, endpoint.path); q.args.Service == "" {
		return nil, errMissingServiceName
	}
	var err error
	if q.opts, err = h.discoveryOptions(r); err != nil || r.URL.RawQuery == "" {
		return q, err
	}
	p, values := h.rowParameters(r), parameters(r)
	if values.Get("sg") != "" || values.Get("sameness-group") != "" {
		return nil, &statusError{http.StatusInternalServerError, "sameness groups are not supported in consul CE"}
	}
	q.args.Tags, q.args.NodeMeta, q.args.Filter, q.args.Near = p.tags, p.meta, p.filter, p.near
	q.args.Peer, q.args.Imported, q.args.NearNamed = p.peer, p.peer != "", p.nearNamed
	q.args.MergeCentralConfig = values.Has("merge-central-config")
	q.stream = !endpoint.ingress && !q.args.MergeCentralConfig && p.near == "" && (values.Has("cached") || q.opts.MinIndex > 0)
	q.args.Passing, err = parsePassing(values)
	return q, err
}

// backendStreaming is the X-Consul-Query-Backend value for queries that Consul serves by streaming.
var backendStreaming = []string{"streaming"}

// parsePassing parses ?passing, whose value is optional.
func parsePassing(q url.Values) (bool, error) {
	if !q.Has("passing") {
		return false, nil
	}
	value := q.Get("passing")
	if value == "" {
		return true, nil
	}
	passingOnly, err := strconv.ParseBool(value)
	if err != nil {
		return false, badRequest("Invalid value for ?passing")
	}
	return passingOnly, nil
}
