package watch

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// A Query selects the data to watch. Type determines which fields apply.
type Query struct {
	// Type is one of Types.
	Type string
	// Key is for type key, Prefix for keyprefix and Name for event. An empty Name matches all events.
	Key, Prefix, Name string
	// Service is for types service, checks and connect_leaf. Tags and PassingOnly filter the instances of type service.
	Service     string
	Tags        []string
	PassingOnly bool
	// ServiceID is for type agent_service. It names a service on the local agent.
	ServiceID string
	// State is for type checks: any, passing, warning or critical.
	State string
	// Filter is an expression for types services, nodes, service and checks.
	Filter string
}

// Types lists all types, sorted.
func Types() []string { return slices.Sorted(maps.Keys(kinds())) }

// A kind describes one watch type.
type kind struct {
	required     string // name of the required parameter
	optional     string // names of the optional parameters, separated by spaces
	request      func(Query) Request
	newEncoder   func() encoder
	unordered    bool // the index is opaque and may decrease
	allowMissing bool // a 404 response is a result, not an error
}

func kinds() map[string]kind {
	verbatim := func() encoder { return compact }
	at := func(path string) func(Query) Request {
		return func(q Query) Request { return Request{Path: path, Query: q.filter()} }
	}
	return map[string]kind{
		"key": {required: "key", newEncoder: func() encoder { return onePair }, allowMissing: true,
			request: func(q Query) Request { return Request{Path: "/v1/kv/", Name: strings.TrimPrefix(q.Key, "/")} }},
		"keyprefix": {required: "prefix", newEncoder: func() encoder { return allPairs }, allowMissing: true,
			request: func(q Query) Request {
				return Request{Path: "/v1/kv/", Name: strings.TrimPrefix(q.Prefix, "/"), Query: url.Values{"recurse": {""}}}
			}},
		"services":      {optional: "filter", newEncoder: verbatim, request: at("/v1/catalog/services")},
		"nodes":         {optional: "filter", newEncoder: verbatim, request: at("/v1/catalog/nodes")},
		"service":       {required: "service", optional: "tag passingonly filter", newEncoder: serviceEntries, request: Query.instances},
		"checks":        {optional: "service state filter", newEncoder: healthChecks, request: Query.checks},
		"event":         {optional: "name", newEncoder: newEvents, request: Query.events, unordered: true},
		"connect_roots": {newEncoder: verbatim, request: at("/v1/agent/connect/ca/roots")},
		"connect_leaf": {required: "service", newEncoder: verbatim,
			request: func(q Query) Request { return Request{Path: "/v1/agent/connect/ca/leaf/", Name: q.Service} }},
		"agent_service": {required: "service_id", newEncoder: verbatim, allowMissing: true,
			request: func(q Query) Request { return Request{Path: "/v1/agent/service/", Name: q.ServiceID} }},
	}
}

func (q Query) filter() url.Values {
	if q.Filter == "" {
		return url.Values{}
	}
	return url.Values{"filter": {q.Filter}}
}

func (q Query) instances() Request {
	values := q.filter()
	if len(q.Tags) > 0 {
		values["tag"] = q.Tags
	}
	if q.PassingOnly {
		values.Set("passing", "1")
	}
	return Request{Path: "/v1/health/service/", Name: q.Service, Query: values}
}

func (q Query) checks() Request {
	out := Request{Path: "/v1/health/state/", Name: "any", Query: q.filter()}
	switch {
	case q.Service != "":
		out.Path, out.Name = "/v1/health/checks/", q.Service
	case q.State != "":
		out.Name = q.State
	}
	return out
}

func (q Query) events() Request {
	values := url.Values{}
	if q.Name != "" {
		values.Set("name", q.Name)
	}
	return Request{Path: "/v1/event/list", Query: values}
}

// kind returns the query's watch type, or an error if a parameter is missing or does not apply to it.
func (q Query) kind() (kind, error) {
	k, ok := kinds()[q.Type]
	if q.Type == "" {
		return k, errors.New("Watch type must be specified")
	}
	if !ok {
		return k, fmt.Errorf("Unsupported watch type: %s", q.Type)
	}
	given := map[string]bool{"key": q.Key != "", "prefix": q.Prefix != "", "name": q.Name != "", "service": q.Service != "",
		"tag": len(q.Tags) > 0, "passingonly": q.PassingOnly, "service_id": q.ServiceID != "", "state": q.State != "", "filter": q.Filter != ""}
	if k.required != "" && !given[k.required] {
		return k, fmt.Errorf("Must specify a single %s to watch", k.required)
	}
	allowed := strings.Fields(k.required + " " + k.optional)
	maps.DeleteFunc(given, func(name string, is bool) bool { return !is || slices.Contains(allowed, name) })
	if len(given) > 0 {
		return k, fmt.Errorf("Invalid parameters: %v", slices.Sorted(maps.Keys(given)))
	}
	if q.Service != "" && q.State != "" {
		return k, errors.New("Cannot specify service and state")
	}
	return k, nil
}
