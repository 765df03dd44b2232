package httpapi

import (
	"net/http"

	"lictor/internal/foundation/telemetry"
)

// apiCounters count the requests that this agent receives for one catalog endpoint. A nil value counts nothing.
type apiCounters struct{ requests, successes, rpcErrors, apiErrors *telemetry.Counter }

// catalogCounters holds the counters of each catalog endpoint.
type catalogCounters struct {
	register, deregister, datacenters, nodes, services, serviceNodes, node, nodeServices, gatewayServices *apiCounters
}

func (s *Server) newCatalogCounters() catalogCounters {
	node := telemetry.Label{Name: "node", Value: s.Node}
	of := func(metric string) *apiCounters {
		return &apiCounters{s.Metrics.Counter("client.api."+metric, node), s.Metrics.Counter("client.api.success."+metric, node),
			s.Metrics.Counter("client.rpc.error."+metric, node), nil}
	}
	c := catalogCounters{register: of("catalog_register"), deregister: of("catalog_deregister"), datacenters: of("catalog_datacenters"),
		nodes: of("catalog_nodes"), services: of("catalog_services"), serviceNodes: of("catalog_service_nodes"), node: of("catalog_node_services"),
		nodeServices: of("catalog_node_service_list"), gatewayServices: of("catalog_gateway_services")}
	c.serviceNodes.apiErrors = s.Metrics.Counter("client.api.error.catalog_service_nodes", node)
	return c
}

// countRequest counts an incoming request.
func (c *apiCounters) countRequest() {
	if c != nil {
		c.requests.Inc()
	}
}

// countResult counts a request's success or failure. A client disconnect counts as neither.
func (c *apiCounters) countResult(r *http.Request, err error) {
	switch {
	case c == nil:
	case err == nil:
		c.successes.Inc()
	case r.Context().Err() == nil:
		c.rpcErrors.Inc()
		c.apiErrors.Inc()
	}
}
