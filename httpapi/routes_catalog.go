package httpapi

import (
	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/preparedquery"
	"lictor/catalog/timeline"
	"lictor/httpapi/spec"
)

const (
	discoveryACL  = "Filtered by `node:read` and `service:read`."
	queryWriteACL = "`query:write` on its name, if it has a name or is a template."
)

var (
	tagParam      = spec.String("tag", "Only instances that have this tag.").Repeated()
	nodeMetaParam = spec.String("node-meta", "Only nodes that have this metadata, as KEY:VALUE.").Repeated()
	nearParam     = spec.String("near", "Sort by round-trip time from this node. `_agent` is this agent.")
	peerParam     = spec.String("peer", "Read what was imported from this cluster peer.")
	mergeParam    = spec.Flag("merge-central-config", "Merge `proxy-defaults` and `service-defaults` into each proxy and gateway.")
	passingParam  = spec.Flag("passing", "Only instances whose checks all pass.")
	segmentParam  = spec.String("segment", "Only coordinates that were stored with this `Segment`.")

	instanceParams = []spec.Param{tagParam, nodeMetaParam, nearParam, peerParam, mergeParam}
	healthParams   = []spec.Param{passingParam, tagParam, nodeMetaParam, nearParam, peerParam, mergeParam}
)

func catalogRoutes(s *Server) []route {
	h := catalogHandler{s}
	return []route{
		on("/v1/catalog/register", bind(put, h.register, spec.Operation{
			Summary: "Register or update a node, with an optional service and checks. A `Datacenter` in the body overrides `dc`. For a node that runs an " +
				"agent, use the agent's endpoints, or anti-entropy undoes the change.",
			Permission: "`node:write` to change the node or its checks, and `service:write` for a service, its checks and a proxy's destination.",
			Features:   spec.Datacenter,
			Request:    catalog.Register{},
			Response:   true,
		})),
		on("/v1/catalog/deregister", bind(put, h.deregister, spec.Operation{
			Summary:    "Remove a service, a check, or a whole node if neither ID is given. A `Datacenter` in the body overrides `dc`.",
			Permission: "`node:write`. For a service or its check, `service:write` also suffices.",
			Features:   spec.Datacenter,
			Request:    catalog.Deregister{},
			Response:   true,
		})),
		on("/v1/catalog/maintenance/", bind(put, h.maintenance, spec.Operation{
			Path:       "{node}",
			Summary:    "Put a node or an instance into [maintenance](health.md#maintenance-mode), or take it out, through any agent.",
			Permission: "`node:write` for a node, or `service:write` for an instance.",
			Features:   spec.Datacenter,
			Params: []spec.Param{
				enableParam,
				reasonParam,
				spec.String("service", "The ID of an instance. Omit it for the whole node."),
			},
			Response: true,
		})),
		on("/v1/catalog/datacenters", bind(get, h.datacenters, spec.Operation{
			Summary:  "List the known datacenters, nearest first.",
			Features: spec.Cached,
			Response: []string{},
		})),
		on("/v1/catalog/nodes", bind(get, h.nodes, spec.Operation{
			Summary:    "List nodes.",
			Permission: "Filtered by `node:read`.",
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     []spec.Param{nodeMetaParam, nearParam, peerParam},
			Response:   []*catalog.Node{},
		})),
		on("/v1/catalog/services", bind(get, h.services, spec.Operation{
			Summary:    "List service names, each with the tags of its instances. A filter sees the rows of `/v1/catalog/service`.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     []spec.Param{nodeMetaParam, peerParam},
			Response:   map[string][]string{},
		})),
		on("/v1/catalog/service/", bind(get, h.service, spec.Operation{
			Path:       "{service}",
			Summary:    "List the instances of a service, whatever their health.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     instanceParams,
			Response:   []*catalog.ServiceNode{},
		})),
		on("/v1/catalog/connect/", bind(get, h.connect, spec.Operation{
			Path:       "{service}",
			Summary:    "List the instances that accept mesh connections for a service, such as its proxies.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     instanceParams,
			Response:   []*catalog.ServiceNode{},
		})),
		on("/v1/catalog/node/", bind(get, h.node, spec.Operation{
			Path:       "{node}",
			Summary:    "Read a node with its instances by ID, or `null`. A filter selects instances.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     []spec.Param{peerParam},
			Response:   (*catalog.NodeServices)(nil),
		})),
		on("/v1/catalog/node-services/", bind(get, h.nodeServices, spec.Operation{
			Path:       "{node}",
			Summary:    "Read a node with an array of its instances. A filter selects instances.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     []spec.Param{peerParam, mergeParam},
			Response:   catalog.NodeServiceList{},
		})),
		on("/v1/catalog/gateway-services/", bind(get, h.gatewayServices, spec.Operation{
			Path:       "{gateway}",
			Summary:    "List the services that are linked to a gateway.",
			Permission: "`service:read` on the gateway. The list is filtered by `service:read`.",
			Features:   spec.Read | spec.Cached,
			Response:   []*catalog.GatewayService{},
		})),
	}
}

func healthRoutes(s *Server) []route {
	h := healthHandler{s}
	return []route{
		on("/v1/health/service/", bind(get, h.service, spec.Operation{
			Path:       "{service}",
			Summary:    "List the instances of a service, each with its node and checks. Use this for service discovery.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     healthParams,
			Response:   []*catalog.Entry{},
		})),
		on("/v1/health/connect/", bind(get, h.connect, spec.Operation{
			Path:       "{service}",
			Summary:    "List the instances that accept mesh connections for a service, each with its node and checks.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     healthParams,
			Response:   []*catalog.Entry{},
		})),
		on("/v1/health/ingress/", bind(get, h.ingress, spec.Operation{
			Path:       "{service}",
			Summary:    "List the ingress gateways of a service, each with its node and checks.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     healthParams,
			Response:   []*catalog.Entry{},
		})),
		on("/v1/health/checks/", bind(get, h.checks, spec.Operation{
			Path:       "{service}",
			Summary:    "List the checks of a service.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     []spec.Param{nodeMetaParam, nearParam, peerParam},
			Response:   []*catalog.Check{},
		})),
		on("/v1/health/node/", bind(get, h.node, spec.Operation{
			Path:       "{node}",
			Summary:    "List the checks of a node and of its services.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     []spec.Param{peerParam},
			Response:   []*catalog.Check{},
		})),
		on("/v1/health/state/", bind(get, h.state, spec.Operation{
			Path:       "{state}",
			Summary:    "List the checks that have a status.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Cached | spec.Filter,
			Params:     []spec.Param{nodeMetaParam, nearParam, peerParam},
			Response:   []*catalog.Check{},
		})),
		on("/v1/health/history", bind(get, h.history, spec.Operation{
			Summary:    "List the [health history](health.md#see-when-a-check-changed), newest event first. Returns 400 if the history is off.",
			Permission: discoveryACL,
			Features:   spec.Read | spec.Filter,
			Params: []spec.Param{
				spec.String("service", "Events of this service, and of the node checks on the nodes that now run it."),
				spec.String("node", "Events of this node."),
				spec.String("service-id", "Events of this instance."),
				spec.String("check", "Events of this check ID."),
				spec.String("type", "Events of this `Type`."),
				spec.String("since", "Events from an RFC 3339 time on, or within a duration such as `12h`."),
				spec.Flag("latest", "For each check, only the event that gave it its status."),
				spec.Flag("failing", "With `latest`: only critical and warning checks."),
				spec.String("on", "With `latest` and `service`: only the instances on this node.").Repeated(),
				spec.Int("limit", "The page size, at most 1,000. The default is 100, or no limit with `latest`."),
				spec.Int("cursor", "The `X-Lictor-Next-Cursor` header of the previous page."),
			},
			Response: []timeline.Event{},
		})),
	}
}

func preparedQueryRoutes(s *Server) []route {
	h := preparedQueryHandler{s}
	return []route{
		on("/v1/query", bind(get, h.list, spec.Operation{
			Summary:    "List [prepared queries](../guides/prepared-queries.md).",
			Permission: "Filtered by `query:read`. Unnamed queries and stored tokens are shown only with `acl:write`.",
			Features:   spec.Read | spec.Cached,
			Response:   []*preparedquery.Query{},
		}), bind(post, h.create, spec.Operation{
			Summary:    "Create a prepared query.",
			Permission: queryWriteACL,
			Features:   spec.Datacenter,
			Request:    preparedquery.Query{},
			Response:   createdID{},
		})),
		on("/v1/query/", bind(get, h.read, spec.Operation{
			Path:       "{id}",
			Summary:    "Read a prepared query. Returns an array with one element.",
			Permission: "`query:read` on its name, if it has a name or is a template.",
			Features:   spec.Read | spec.Cached,
			Response:   []*preparedquery.Query{},
		}, spec.Operation{
			Path:       "{query}/execute",
			Summary:    "Run a prepared query, with failover if it finds no healthy instance.",
			Permission: "Filtered by `node:read` and `service:read`, of the query's stored token if it has one.",
			Features:   spec.Datacenter | spec.Consistency | spec.Cached,
			Params: []spec.Param{
				spec.String("near", "Sort by round-trip time from this node. `_agent` is this agent, and `_ip` is the node with the client's address."),
				spec.Int("limit", "The maximum number of instances."),
				spec.Bool("connect", "Return only instances that accept mesh connections."),
			},
			Response: queryResult{},
		}, spec.Operation{
			Path:       "{query}/explain",
			Summary:    "Show the query that a name resolves to, with its template filled in.",
			Permission: "`query:read` on its name.",
			Features:   spec.Datacenter | spec.Consistency | spec.Cached,
			Response:   queryExplanation{},
		}), bind(put, h.update, spec.Operation{
			Path:       "{id}",
			Summary:    "Replace a prepared query.",
			Permission: queryWriteACL,
			Features:   spec.Datacenter,
			Request:    preparedquery.Query{},
		}), bind(del, h.delete, spec.Operation{
			Path:       "{id}",
			Summary:    "Delete a prepared query.",
			Permission: queryWriteACL,
			Features:   spec.Datacenter,
		})),
	}
}

func coordinateRoutes(s *Server) []route {
	h := coordinateHandler{s}
	return []route{
		on("/v1/coordinate/datacenters", bind(get, h.datacenters, spec.Operation{
			Summary:  "List the WAN coordinates of the servers, by datacenter.",
			Response: []coordinate.Datacenter{},
		})),
		on("/v1/coordinate/nodes", bind(get, h.nodes, spec.Operation{
			Summary:    "List the LAN coordinates of all nodes.",
			Permission: "Filtered by `node:read`.",
			Features:   spec.Read,
			Params:     []spec.Param{segmentParam},
			Response:   []*coordinate.Entry{},
		})),
		on("/v1/coordinate/node/", bind(get, h.node, spec.Operation{
			Path:       "{node}",
			Summary:    "Read the LAN coordinates of a node, or 404.",
			Permission: "`node:read`.",
			Features:   spec.Read,
			Params:     []spec.Param{segmentParam},
			Response:   []*coordinate.Entry{},
		})),
		on("/v1/coordinate/update", bind(put, h.update, spec.Operation{
			Summary:    "Set the coordinate of a node. The servers store it with their next batch.",
			Permission: "`node:write`.",
			Features:   spec.Datacenter,
			Request:    coordinate.Update{},
		})),
	}
}
