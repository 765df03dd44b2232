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
	return serveCatalogQuery(h.Server, w, r, catalog.ForPeer(catalog.NodeChecksQuery, p.peer), catalog.NodeChecks{Node: name, NameOnly: true, Peer: p.peer, Filter: p.filter})
}

// checks handles GET /v1/health/checks/NAME.
func (h healthHandler) checks(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/health/checks/")
	if name == "" {
		return nil, errMissingServiceName
	}
	p := h.rowParameters(r)
	return serveCatalogQuery(h.Server, w, r, catalog.ForPeer(catalog.ServiceChecksQuery, p.peer),
		catalog.ServiceChecks{Service: name, NodeMeta: p.meta, Peer: p.peer, Filter: p.filter, Near: p.near, NearNamed: p.nearNamed})
}

// state handles GET /v1/health/state/STATE.
func (h healthHandler) state(w http.ResponseWriter, r *http.Request) (any, error) {
	status := strings.TrimPrefix(r.URL.Path, "/v1/health/state/")
	if status == "" {
		return nil, badRequest("Missing check state")
	}
	p := h.rowParameters(r)
	return serveCatalogQuery(h.Server, w, r, catalog.ForPeer(catalog.ChecksInStateQuery, p.peer),
		catalog.ChecksInState{State: status, NodeMeta: p.meta, Peer: p.peer, Filter: p.filter, Near: p.near, NearNamed: p.nearNamed})
}

// A way is how a service's instances are reached, and the path that asks for that.
type way struct {
	path             string
	connect, ingress bool
}

var (
	plainly        = &way{path: "/v1/health/service/"}
	throughProxies = &way{path: "/v1/health/connect/", connect: true}
	throughIngress = &way{path: "/v1/health/ingress/", ingress: true}
)

// service handles GET /v1/health/service/NAME.
func (h healthHandler) service(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.serviceHealth(w, r, plainly)
}

// connect handles GET /v1/health/connect/NAME.
func (h healthHandler) connect(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.serviceHealth(w, r, throughProxies)
}

// ingress handles GET /v1/health/ingress/NAME.
func (h healthHandler) ingress(w http.ResponseWriter, r *http.Request) (any, error) {
	return h.serviceHealth(w, r, throughIngress)
}

// serviceHealth keeps its stack frame small, because thousands of blocking queries may wait in it.
func (h healthHandler) serviceHealth(w http.ResponseWriter, r *http.Request, by *way) (any, error) {
	q, err := h.parseServiceQuery(r, by)
	if err != nil {
		return nil, err
	}
	answer, err := view.Read(r.Context(), h.Views, catalog.ServiceHealthQuery, q.opts, q.args)
	if err != nil {
		return nil, err
	}
	return h.writeServiceHealth(w, r, q, answer)
}

// A healthQuestion is what a request asks of a service's health.
type healthQuestion struct {
	args   catalog.ServiceHealth
	opts   *view.Options
	stream bool // whether Consul would answer from a stream
}

func (h healthHandler) parseServiceQuery(r *http.Request, by *way) (*healthQuestion, error) {
	q := &healthQuestion{args: catalog.ServiceHealth{Connect: by.connect, Ingress: by.ingress}}
	if q.args.Service = strings.TrimPrefix(r.URL.Path, by.path); q.args.Service == "" {
		return nil, errMissingServiceName
	}
	var err error
	if q.opts, err = h.discoveryOptions(r); err != nil || r.URL.RawQuery == "" {
		return q, err
	}
	p, query := h.rowParameters(r), parameters(r)
	if query.Get("sg") != "" || query.Get("sameness-group") != "" {
		return nil, &statusError{http.StatusInternalServerError, "sameness groups are not supported in consul CE"}
	}
	q.args.Tags, q.args.NodeMeta, q.args.Filter, q.args.Near = p.tags, p.meta, p.filter, p.near
	q.args.Peer, q.args.Imported, q.args.NearNamed = p.peer, p.peer != "", p.nearNamed
	q.args.MergeCentralConfig = query.Has("merge-central-config")
	q.stream = !by.ingress && !q.args.MergeCentralConfig && p.near == "" && (query.Has("cached") || q.opts.MinIndex > 0)
	q.args.Passing, err = passing(query)
	return q, err
}

func (h healthHandler) writeServiceHealth(w http.ResponseWriter, r *http.Request, q *healthQuestion, answer view.Answer[catalog.Listing[*catalog.Entry]]) (any, error) {
	cacheable(w, r)
	writeCatalogMeta(w.Header(), answer, q.opts)
	if q.stream {
		w.Header()["X-Consul-Query-Backend"] = streaming
	}
	return writeAnswer(h.Server, w, r, answer)
}

// streaming is the header of answers that Consul keeps up to date by streams.
var streaming = []string{"streaming"}

// passing reads ?passing, which may stand alone or have a value.
func passing(q url.Values) (bool, error) {
	if !q.Has("passing") {
		return false, nil
	}
	value := q.Get("passing")
	if value == "" {
		return true, nil
	}
	only, err := strconv.ParseBool(value)
	if err != nil {
		return false, badRequest("Invalid value for ?passing")
	}
	return only, nil
}
