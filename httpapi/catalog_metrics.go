package httpapi

import (
	"net/http"

	"lictor/catalog"
	"lictor/internal/telemetry"
)

// apiCounters count the requests that this agent receives for one catalog endpoint. A nil value counts nothing.
type apiCounters struct{ requests, successes, rpcErrors, apiErrors *telemetry.Counter }

// newCatalogCounters returns the counters of all catalog endpoints, by query or RPC method name.
func (s *Server) newCatalogCounters() map[string]*apiCounters {
	node := telemetry.Label{Name: "node", Value: s.Node}
	counters := map[string]*apiCounters{}
	for name, metric := range map[string]string{
		catalog.RegisterMethod.Name: "catalog_register", catalog.DeregisterMethod.Name: "catalog_deregister",
		datacentersCounterKey: "catalog_datacenters", catalog.NodesQuery.Name: "catalog_nodes", catalog.ServicesQuery.Name: "catalog_services",
		catalog.ServiceNodesQuery.Name: "catalog_service_nodes", catalog.NodeQuery.Name: "catalog_node_services",
		catalog.NodeServicesQuery.Name: "catalog_node_service_list", catalog.GatewayQuery.Name: "catalog_gateway_services",
	} {
		counters[name] = &apiCounters{s.Metrics.Counter("client.api."+metric, node), s.Metrics.Counter("client.api.success."+metric, node),
			s.Metrics.Counter("client.rpc.error."+metric, node), nil}
	}
	counters[catalog.ServiceNodesQuery.Name].apiErrors = s.Metrics.Counter("client.api.error.catalog_service_nodes", node)
	return counters
}

// datacentersCounterKey is the key for /v1/catalog/datacenters, which has no query of its own.
const datacentersCounterKey = "datacenters"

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
