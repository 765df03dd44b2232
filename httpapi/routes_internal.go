package httpapi

import (
	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/httpapi/servicemetrics"
	"lictor/httpapi/spec"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/topology"
)

const notFederated = " Returns 501 unless WAN federation through mesh gateways is in effect."

const pagedByAgent = " With Consul servers, the agent builds the page, sends no index and does not block."

// pageParams describes the parameters of a paged list, given the fields that it searches and its sort keys.
func pageParams(searched, sortKeys string) []spec.Param {
	return []spec.Param{
		spec.String("search", "Words that must all occur in a row's "+searched+", ignoring case."),
		spec.String("status", "Comma-separated: `critical`, `warning`, `maintenance`, `sidecar-drained`, `passing` or `empty` (no checks)."),
		spec.String("sort", "The sort key: "+sortKeys+". A leading `-` reverses it."),
		spec.Int("offset", "The number of rows to skip."),
		spec.Int("limit", "The size of the page, from 1 to 500. The default is 50."),
	}
}

func internalRoutes(s *Server) []route {
	h := summaryHandler{s}
	catalogs := catalogHandler{s}
	peers := peeringHandler{s}
	states := federationHandler{s}
	return []route{
		on("/v1/internal/ui/services", bind(get, h.services, spec.Operation{
			Summary:    "Summarize each service: its instances, tags and check counts.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Filter,
			Params: []spec.Param{
				peerParam,
				spec.Flag("instance-health", "Add `InstanceHealth`, which counts instances by status, including the checks of their sidecars."),
			},
			Response: []*summary.ListedService{},
		})),
		on("/v1/internal/ui/nodes", bind(get, h.nodes, spec.Operation{
			Summary:    "List nodes, each with its instances and checks.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Filter,
			Params:     []spec.Param{peerParam},
			Response:   []*summary.Node{},
		})),
		on("/v1/internal/ui/services/page", bind(get, h.servicePage, spec.Operation{
			Summary: "Read one page of the service summaries, the unhealthiest first. `Nodes` is null. If `search` matches no service, " +
				"it selects those with an instance whose ID, node name or address contains the whole text.",
			Permission: discoveryACL,
			Features:   spec.Read,
			Params: append(pageParams("name, peer, tags or external sources", "`service`, `health` or `instances`"),
				spec.String("kind", "Comma-separated: `service`, `in-mesh`, `not-in-mesh`, `imported`, `connect-proxy` or a kind of gateway. By default, all but `connect-proxy`.")),
			Response: summary.ServicePage{},
		})),
		on("/v1/internal/ui/nodes/page", bind(get, h.nodePage, spec.Operation{
			Summary:    "Read one page of the local nodes with their failing checks, the unhealthiest first." + pagedByAgent,
			Permission: discoveryACL,
			Features:   spec.Read,
			Params:     pageParams("name, address or metadata", "`node`, `health`, `service-checks` or `address`"),
			Response:   summary.NodePage{},
		})),
		on("/v1/internal/ui/service/", bind(get, h.serviceDetails, spec.Operation{
			Path:       "{service}",
			Summary:    "Read the totals of a service, and one page of its instances, proxies, tags or upstreams." + pagedByAgent,
			Permission: discoveryACL,
			Features:   spec.Read,
			Params: append(pageParams("names, address, locality, tags or metadata", "for instances and proxies, `instance`, `health`, `node` or `address`"),
				spec.String("list", "`instances`, `proxies`, `tags` or `upstreams`. Without it, only the totals are returned.")),
			Response: summary.Details{},
		})),
		on("/v1/internal/ui/node/", bind(get, h.node, spec.Operation{
			Path:       "{node}",
			Summary:    "Read a node with its instances and checks, or 404.",
			Permission: discoveryACL,
			Features:   spec.Read,
			Params:     []spec.Param{peerParam},
			Response:   summary.Node{},
		})),
		on("/v1/internal/ui/catalog-overview", bind(get, h.overview, spec.Operation{
			Summary:    "Count the nodes, instances and checks by status.",
			Permission: "`operator:read`. Only what the token may read is counted.",
			Features:   spec.Datacenter | spec.Consistency,
			Params: []spec.Param{
				spec.Flag("totals", "Count all instances in one row and omit `Checks`, which is cheaper. Consul servers ignore it."),
			},
			Response: summary.Overview{},
		})),
		on("/v1/internal/ui/service-topology/", bind(get, h.topology, spec.Operation{
			Path:       "{service}",
			Summary:    "List the upstreams and downstreams of a service.",
			Permission: "`service:read`. The lists are filtered.",
			Features:   spec.Read,
			Params: []spec.Param{
				spec.String("kind", "Empty for an ordinary service, or `ingress-gateway`.").Required(),
				spec.Flag("instance-health", "Add `InstanceHealth`, which counts instances by status."),
			},
			Response: topology.Summary{},
		})),
		on("/v1/internal/ui/service-metrics/", bind(get, h.serviceMetrics, spec.Operation{
			Path: "{service}",
			Summary: "Read the traffic of a service and its edges from Prometheus. " +
				"Returns 404 without `ui_config.service_metrics`, 502 if Prometheus fails, and 504 if it is slow.",
			Permission: "`service:read`. The lists are filtered.",
			Features:   spec.Datacenter,
			Response:   servicemetrics.Report{},
		})),
		on("/v1/internal/ui/gateway-services-nodes/", bind(get, h.gatewayServices, spec.Operation{
			Path:       "{gateway}",
			Summary:    "Summarize the services that are linked to a gateway.",
			Permission: "`service:read` on the gateway. The list is filtered.",
			Features:   spec.Read,
			Params:     []spec.Param{spec.Flag("instance-health", "Add `InstanceHealth`, which counts instances by status.")},
			Response:   []*summary.Summary{},
		})),
		on("/v1/internal/ui/gateway-intentions/", bind(get, h.gatewayIntentions, spec.Operation{
			Path:       "{gateway}",
			Summary:    "List the intentions for the services of a gateway.",
			Permission: "`service:read` on the gateway. The list is filtered.",
			Features:   spec.Read,
			Response:   []*configentry.Intention{},
		})),
		on("/v1/internal/ui/exported-services", bind(get, peers.exported, spec.Operation{
			Summary:    "List the services that are exported to a peer.",
			Permission: "Filtered by `service:read` and `node:read`. With `mesh:write`, all are listed.",
			Features:   spec.Read,
			Params:     []spec.Param{spec.String("peer", "The name of the peer.").Required()},
			Response:   []*summary.ListedService{},
		})),
		on("/v1/internal/service-virtual-ip", bind(put, catalogs.setVirtualIPs, spec.Operation{
			Summary:    "Replace the manual virtual IPs of a service.",
			Permission: "`service:write`, also on each service that loses an address.",
			Features:   spec.Datacenter,
			Request:    virtualIPRequest{},
			Response:   virtualIPResult{},
		})),
		on("/v1/internal/ui/metrics-proxy/", bind(get, h.metricsProxy, spec.Operation{
			Path:     "{path}",
			Summary:  "Not implemented: returns 501, or 404 if the UI is disabled.",
			Features: spec.NotImplemented,
		})),
		on("/v1/internal/federation-state/", bind(get, states.ifInEffect(states.get), spec.Operation{
			Path:       "{name}",
			Summary:    "Read the mesh gateways that a datacenter has reported, or return 404." + notFederated,
			Permission: "`operator:read`.",
			Features:   spec.Read,
			Response:   federationStateReply{},
		})),
		on("/v1/internal/federation-states", bind(get, states.ifInEffect(states.list), spec.Operation{
			Summary:    "List the federation states, which hold each datacenter's mesh gateways." + notFederated,
			Permission: "`operator:read`.",
			Features:   spec.Read,
			Response:   []*federationstate.State{},
		})),
		on("/v1/internal/federation-states/mesh-gateways", bind(get, states.ifInEffect(states.gateways), spec.Operation{
			Summary:    "List the mesh gateways in the federation states, by datacenter." + notFederated,
			Permission: discoveryACL,
			Features:   spec.Read,
			Response:   map[string][]*catalog.Entry{},
		})),
	}
}
