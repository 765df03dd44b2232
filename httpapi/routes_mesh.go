package httpapi

import (
	"lictor/httpapi/spec"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/peering"
)

const (
	configWriteACL = "`service:write` for `service-defaults`, `service-router`, `service-splitter` and `service-resolver`, " +
		"`intention:write` for `service-intentions`, and `mesh:write` for other kinds."
	intentionReadACL  = "`intention:read` on the destination or the source."
	intentionWriteACL = "`intention:write` on the destination."
)

var (
	compileParam = spec.String("compile-dc", "Compile the chain as seen from this datacenter.")
	pemParam     = spec.Bool("pem", "With `true`, return the roots and intermediates as PEM.")
	pemResponse  = []spec.Variant{{Status: 200, When: "With `pem=true`", Body: spec.Media("application/pem-certificate-chain")}}

	sourceAndDestination = []spec.Param{
		spec.String("source", "The calling service, `*`, or `peer:PEER/SERVICE`.").Required(),
		spec.String("destination", "The called service, or `*`.").Required(),
	}
)

// A chainResponse is the form of the document that discoverychain.Query returns.
type chainResponse = struct{ Chain *discoverychain.Chain }

func configEntryRoutes(s *Server) []route {
	h := configEntryHandler{s}
	return []route{
		on("/v1/config", bind(put, h.put, spec.Operation{
			Summary: "Create or replace a config entry, in the primary datacenter. Keys may also be in snake_case. The [service mesh " +
				"pages](../mesh/overview.md) explain the kinds. Returns `false` if `cas` does not match.",
			Permission: configWriteACL,
			Params:     []spec.Param{spec.Int("cas", "Write only if this is the entry's `ModifyIndex`. With 0, write only if it does not exist.")},
			Request:    configentry.Entry{},
			Response:   true,
		})),
		on("/v1/config/", bind(get, h.get, spec.Operation{
			Path:       "{kind}",
			Summary:    "List the config entries of a kind, such as `service-defaults`.",
			Permission: "Filtered by the permission to read each entry, such as `service:read`.",
			Features:   spec.Read | spec.Filter,
			Response:   []*configentry.Entry{},
		}, spec.Operation{
			Path:    "{kind}/{name}",
			Summary: "Read a config entry.",
			Permission: "`service:read` for service and gateway kinds, `intention:read` for `service-intentions`, none for `proxy-defaults` and `mesh`, and " +
				"`mesh:read` for other kinds.",
			Features: spec.Read,
			Params: []spec.Param{spec.Flag("warnings", "Instead of the entry, return an object with `Warnings`: those that `lictor config write` "+
				"prints for it, about the proxies of this agent's datacenter.")},
			Response: configentry.Entry{},
		}), bind(del, h.delete, spec.Operation{
			Path:       "{kind}/{name}",
			Summary:    "Delete a config entry, in the primary datacenter.",
			Permission: configWriteACL,
			Params:     []spec.Param{spec.Int("cas", "Delete only if this is the entry's `ModifyIndex`.")},
			Response:   struct{}{},
			Variants:   []spec.Variant{{Status: 200, When: "With `cas`, whether the entry was deleted", Body: true}},
		})),
		on("/v1/discovery-chain/", bind(get, h.discoveryChain, spec.Operation{
			Path:       "{service}",
			Summary:    "Compile the routers, splitters and resolvers of a service into its discovery chain.",
			Permission: "`service:read`.",
			Features:   spec.Read | spec.Cached,
			Params:     []spec.Param{compileParam},
			Response:   chainResponse{},
		}), bind(post, h.discoveryChain, spec.Operation{
			Path:       "{service}",
			Summary:    "Compile a discovery chain with the overrides of an upstream.",
			Permission: "`service:read`.",
			Features:   spec.Read | spec.Cached,
			Params:     []spec.Param{compileParam},
			Request:    discoverychain.Overrides{},
			Response:   chainResponse{},
		})),
		on("/v1/exported-services", bind(get, h.exportedServices, spec.Operation{
			Summary:    "List the services that the `exported-services` config entry exports, with their consumers.",
			Permission: "`mesh:read`.",
			Features:   spec.Read | spec.Filter,
			Response:   []*configentry.Export{},
		})),
	}
}

func connectRoutes(s *Server) []route {
	h := connectHandler{s}
	return []route{
		on("/v1/connect/ca/roots", bind(get, h.caRoots, spec.Operation{
			Summary:  "List the trusted root certificates.",
			Features: spec.Read,
			Params:   []spec.Param{pemParam},
			Response: ca.Roots{},
			Variants: pemResponse,
		})),
		on("/v1/agent/connect/ca/roots", bind(get, h.caRoots, spec.Operation{
			Summary:  "List the trusted root certificates, from this agent's cache.",
			Features: spec.Datacenter | spec.Blocking,
			Params:   []spec.Param{pemParam},
			Response: ca.Roots{},
			Variants: pemResponse,
		})),
		on("/v1/connect/ca/configuration", bind(get, h.caConfiguration, spec.Operation{
			Summary:    "Read the [CA configuration](../mesh/ca.md).",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Response:   caConfiguration{},
		}), bind(put, h.caConfigure, spec.Operation{
			Summary:    "Change the CA configuration. A new key or root certificate starts a root rotation.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Request:    caConfiguration{},
		})),
		on("/v1/operator/ca/roots", bind(get, h.caRootStatus, spec.Operation{
			Summary:    "List the CA roots, and when each can be removed.",
			Permission: "`operator:read`.",
			Features:   spec.Datacenter,
			Response:   ca.RootStatuses{},
		})),
		on("/v1/operator/ca/roots/", bind(del, h.caRemoveRoot, spec.Operation{
			Path:       "{id}",
			Summary:    "Remove an inactive CA root whose certificates have expired.",
			Permission: "`operator:write`.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{spec.Flag("force", "Remove the root although its certificates may be valid. Connections that use them fail.")},
			Response:   ca.RootRemoval{},
		})),
		on("/v1/operator/ca/trial", bind(post, h.caTrial, spec.Operation{
			Summary:    "Sign trial certificates on this server with a snapshot's CA, for `migrate cutover`. A body without a CA passes.",
			Permission: "`acl:write`.",
			Request:    ca.Candidate{},
		})),
		on("/v1/agent/connect/ca/leaf/", bind(get, h.caLeaf, spec.Operation{
			Path:       "{service}",
			Summary:    "Get a service's certificate and private key. The agent caches and renews them.",
			Permission: "`service:write`.",
			Params:     []spec.Param{spec.Flag("stale", "Return a cached certificate even if there is no leader.")},
			Features:   spec.Datacenter | spec.Blocking,
			Response:   ca.Leaf{},
		})),
		on("/v1/agent/connect/authorize", bind(post, h.authorize, spec.Operation{
			Summary: "Decide by cached intentions whether a client certificate may connect to the `Target` service.",
			Params: []spec.Param{spec.Flag("default-policy",
				"Report the servers' default policy, `allow` or `deny`, in `X-Lictor-Default-Intention-Policy`, if the token can read the target's intentions.")},
			Permission: "`service:write` on the target.",
			Features:   spec.Datacenter,
			Request:    connectionRequest{},
			Response:   connectionDecision{},
		})),
	}
}

func intentionRoutes(s *Server) []route {
	h := intentionHandler{s}
	return []route{
		on("/v1/connect/intentions", bind(get, h.list, spec.Operation{
			Summary:    "List intentions.",
			Permission: "Filtered by `intention:read` on the destination or the source.",
			Features:   spec.Read | spec.Filter,
			Response:   []*configentry.Intention{},
		}), bind(post, h.create, spec.Operation{
			Summary:    "Create an intention with an ID. Prefer `PUT /v1/connect/intentions/exact`.",
			Permission: intentionWriteACL,
			Request:    configentry.Intention{},
			Response:   createdID{},
		})),
		on("/v1/connect/intentions/exact", bind(get, h.readExact, spec.Operation{
			Summary:    "Read the intention between two services.",
			Permission: intentionReadACL,
			Features:   spec.Datacenter | spec.Consistency,
			Params:     sourceAndDestination,
			Response:   configentry.Intention{},
		}), bind(put, h.upsert, spec.Operation{
			Summary:    "Create or replace the intention between two services. Set `Action` to `allow` or `deny`, or give `Permissions`.",
			Permission: intentionWriteACL,
			Params:     sourceAndDestination,
			Request:    configentry.Intention{},
			Response:   true,
		}), bind(del, h.deleteExact, spec.Operation{
			Summary:    "Delete the intention between two services.",
			Permission: intentionWriteACL,
			Params:     sourceAndDestination,
			Response:   true,
		})),
		on("/v1/connect/intentions/", bind(get, h.read, spec.Operation{
			Path:       "{id}",
			Summary:    "Read an intention by ID.",
			Permission: intentionReadACL,
			Features:   spec.Datacenter | spec.Consistency,
			Response:   configentry.Intention{},
		}), bind(put, h.update, spec.Operation{
			Path:       "{id}",
			Summary:    "Replace an intention by ID.",
			Permission: intentionWriteACL,
			Request:    configentry.Intention{},
			Response:   createdID{},
		}), bind(del, h.delete, spec.Operation{
			Path:       "{id}",
			Summary:    "Delete an intention by ID.",
			Permission: intentionWriteACL,
			Response:   true,
		})),
		on("/v1/connect/intentions/check", bind(get, h.check, spec.Operation{
			Summary:    "Report whether intentions allow a connection between two services.",
			Permission: "`service:read` on the destination.",
			Features:   spec.Datacenter | spec.Consistency,
			Params: []spec.Param{
				spec.String("source", "The calling service.").Required(),
				spec.String("destination", "The called service.").Required(),
				spec.String("source-type", "Only `consul` is accepted."),
			},
			Response: intentionCheck{},
		})),
		on("/v1/connect/intentions/match", bind(get, h.match, spec.Operation{
			Summary:    "List the intentions that apply to each name, in order of precedence.",
			Permission: "`intention:read` on each name.",
			Features:   spec.Read | spec.Cached,
			Params: []spec.Param{
				spec.String("by", "Whether the names are a `source` or a `destination`.").Required(),
				spec.String("name", "A service name.").Required().Repeated(),
			},
			Response: map[string][]*configentry.Intention{},
		})),
	}
}

func peeringRoutes(s *Server) []route {
	const meshField = "`Mesh` turns [mesh traffic](../mesh/peering.md#turn-mesh-traffic-on-or-off) on or off for this cluster."
	h := peeringHandler{s}
	return []route{
		on("/v1/peering/token", bind(post, h.token, spec.Operation{
			Summary:    "Create a token with which another Lictor cluster can [establish a peering](../mesh/peering.md). " + meshField,
			Permission: "`peering:write`.",
			Features:   spec.Datacenter,
			Request:    peering.Request{},
			Response:   peeringToken{},
		})),
		on("/v1/peering/establish", bind(post, h.establish, spec.Operation{
			Summary:    "Establish a peering with the `PeeringToken` of another cluster. " + meshField,
			Permission: "`peering:write`.",
			Features:   spec.Datacenter,
			Request:    peering.Request{},
			Response:   struct{}{},
		})),
		on("/v1/peerings", bind(get, h.list, spec.Operation{
			Summary:    "List peerings.",
			Permission: "`peering:read`.",
			Features:   spec.Read,
			Response:   []peering.Peering{},
		})),
		on("/v1/peering/", bind(get, h.read, spec.Operation{
			Path:       "{name}",
			Summary:    "Read a peering.",
			Permission: "`peering:read`.",
			Features:   spec.Read,
			Response:   peering.Peering{},
		}), bind(del, h.delete, spec.Operation{
			Path:       "{name}",
			Summary:    "Delete a peering and the services imported through it. Deleting a missing peering succeeds.",
			Permission: "`peering:write`.",
			Features:   spec.Datacenter,
		})),
	}
}
