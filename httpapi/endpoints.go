package httpapi

import "lictor/httpapi/spec"

// An Endpoint is an API path and its methods, in the order of the Allow header. A path that ends in a slash matches as a prefix.
type Endpoint struct {
	Path       string
	Methods    []string
	Family     string                      // the section of the reference
	Operations map[string][]spec.Operation // by method
}

// Endpoints lists all API endpoints.
func Endpoints() []Endpoint {
	var endpoints []Endpoint
	for _, rt := range routeTable(nil) {
		e := Endpoint{Path: rt.path, Methods: rt.methods, Family: rt.family, Operations: map[string][]spec.Operation{}}
		for _, b := range rt.bindings {
			e.Operations[b.method] = b.operations
		}
		endpoints = append(endpoints, e)
	}
	return endpoints
}
