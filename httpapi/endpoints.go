package httpapi

import "slices"

// An Endpoint is an API path and its methods, in the order of the Allow header. A path that ends in a slash matches as a prefix.
type Endpoint struct {
	Path    string
	Methods []string
}

// Endpoints lists all API endpoints.
func Endpoints() []Endpoint {
	routes := routeTable(nil)
	endpoints := make([]Endpoint, len(routes))
	for i, rt := range routes {
		endpoints[i] = Endpoint{Path: rt.path, Methods: slices.Clone(rt.methods)}
	}
	return endpoints
}
