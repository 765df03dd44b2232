package httpapi

import (
	"lictor/catalog"
	"lictor/gossip/userevent"
	"lictor/httpapi/spec"
	"lictor/internal/foundation/logging"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/telemetry"
)

const checkACL = "`service:write` for a service check, or `node:write` for a node check."

var (
	enableParam       = spec.Bool("enable", "Whether maintenance mode is on.").Required()
	reasonParam       = spec.String("reason", "Stored in the `Notes` of the maintenance check.")
	expectNodeParam   = spec.String("expect-node", "Return 409 unless the agent has this node name, so that a load balancer cannot drain the wrong node.")
	healthFormatParam = spec.String("format", "`text` returns only the status, as does `Accept: text/plain`.")
	outputParam       = spec.String("note", "The check's output.")
	wanParam          = spec.String("wan", "With `true` or `1`, use the WAN pool.")
)

// healthStatuses returns the other responses of /v1/agent/health/service. See healthStatusCodes.
func healthStatuses(body any) []spec.Variant {
	return []spec.Variant{
		{Status: 200, When: "With `format=text`", Body: spec.Text},
		{Status: 404, When: "There is no such instance", Body: body},
		{Status: 429, When: "The status is warning", Body: body},
		{Status: 503, When: "The status is critical or maintenance", Body: body},
	}
}
func agentServiceRoutes(s *Server) []route {
	services := agentServiceHandler{s}
	checks := agentCheckHandler{s}
	return []route{
		on("/v1/agent/services", bind(get, services.list, spec.Operation{
			Summary:    "List the services of this agent by ID.",
			Permission: "Filtered by `service:read`.",
			Features:   spec.Filter,
			Response:   map[string]*AgentService{},
		})),
		on("/v1/agent/service/", bind(get, services.read, spec.Operation{
			Path:       "{id}",
			Summary:    "Read a service of this agent. To block until it changes, pass `hash` instead of an index.",
			Permission: "`service:read`.",
			Params: []spec.Param{
				spec.String("hash", "Block while the `X-Consul-ContentHash` header would have this value."),
				spec.String("wait", "The longest time to block."),
				spec.Flag("access-logs", "Include the proxy's `AccessLogs`."),
				spec.Flag("envoy-extensions", "Include the proxy's `EnvoyExtensions`. For the built-in proxy: a blocking query with `service:write` "+
					"on the destination also marks the sidecar in the catalog with the metadata key `lictor-builtin-proxy`."),
			},
			Response: AgentService{},
		})),
		on("/v1/agent/service/register", bind(put, services.register, spec.Operation{
			Summary:    "Register or replace a service and its checks. Keys may also be in snake_case, as in configuration files.",
			Permission: "`service:write`. For a proxy, also on its destination.",
			Params:     []spec.Param{spec.Flag("replace-existing-checks", "Remove the service's checks that the body omits.")},
			Request:    catalog.ServiceDefinition{},
		})),
		on("/v1/agent/service/deregister/", bind(put, services.deregister, spec.Operation{
			Path:       "{id}",
			Summary:    "Remove a service and its checks.",
			Permission: "`service:write`.",
		})),
		on("/v1/agent/service/maintenance/", bind(put, services.serviceMaintenance, spec.Operation{
			Path:       "{id}",
			Summary:    "Put a service of this agent into maintenance, or take it out.",
			Permission: "`service:write`.",
			Params:     []spec.Param{enableParam, reasonParam, expectNodeParam},
		})),
		on("/v1/agent/maintenance", bind(put, services.nodeMaintenance, spec.Operation{
			Summary:    "Put this agent's node into maintenance, or take it out.",
			Permission: "`node:write`.",
			Params:     []spec.Param{enableParam, reasonParam, expectNodeParam},
		})),
		on("/v1/agent/health/service/id/", bind(get, services.healthByID, spec.Operation{
			Path:       "{id}",
			Summary:    "Report the worst status of an instance's checks and its node's checks, for load balancers.",
			Permission: "`service:read`. Node checks are listed only with `node:read`.",
			Params:     []spec.Param{healthFormatParam},
			Response:   serviceHealth{},
			Variants:   healthStatuses(serviceHealth{}),
		})),
		on("/v1/agent/health/service/name/", bind(get, services.healthByName, spec.Operation{
			Path:       "{service}",
			Summary:    "Report the worst status of this agent's instances of a service, for load balancers.",
			Permission: "`service:read`. Node checks are listed only with `node:read`.",
			Params:     []spec.Param{healthFormatParam},
			Response:   []serviceHealth{},
			Variants:   healthStatuses([]serviceHealth{}),
		})),
		on("/v1/agent/checks", bind(get, checks.list, spec.Operation{
			Summary:    "List the checks of this agent by ID.",
			Permission: "Filtered by `service:read` for service checks, and by `node:read` for node checks.",
			Features:   spec.Filter,
			Response:   map[string]*catalog.Check{},
		})),
		on("/v1/agent/check/register", bind(put, checks.register, spec.Operation{
			Summary:    "Register or replace a [health check](health.md). Keys may also be in snake_case, as in configuration files.",
			Permission: checkACL,
			Request:    catalog.CheckDefinition{},
		})),
		on("/v1/agent/check/deregister/", bind(put, checks.deregister, spec.Operation{
			Path:       "{id}",
			Summary:    "Remove a check.",
			Permission: checkACL,
		})),
		on("/v1/agent/check/pass/", bind(put, checks.markPassing, spec.Operation{
			Path:       "{id}",
			Summary:    "Set a TTL check to passing and restart its TTL.",
			Permission: checkACL,
			Params:     []spec.Param{outputParam},
		})),
		on("/v1/agent/check/warn/", bind(put, checks.markWarning, spec.Operation{
			Path:       "{id}",
			Summary:    "Set a TTL check to warning and restart its TTL.",
			Permission: checkACL,
			Params:     []spec.Param{outputParam},
		})),
		on("/v1/agent/check/fail/", bind(put, checks.markCritical, spec.Operation{
			Path:       "{id}",
			Summary:    "Set a TTL check to critical and restart its TTL.",
			Permission: checkACL,
			Params:     []spec.Param{outputParam},
		})),
		on("/v1/agent/check/update/", bind(put, checks.update, spec.Operation{
			Path:       "{id}",
			Summary:    "Set the status and output of a TTL check, and restart its TTL. `Status` is `passing`, `warning` or `critical`.",
			Permission: checkACL,
			Request:    checkUpdate{},
		})),
	}
}

func agentRoutes(s *Server) []route {
	h := agentHandler{s}
	return []route{
		on("/v1/agent/self", bind(get, h.self, spec.Operation{
			Summary:    "Read this agent's configuration, gossip member and statistics. Secrets are hidden.",
			Permission: "`agent:read`.",
			Response:   AgentSelf{},
		})),
		on("/v1/agent/host", bind(get, h.host, spec.Operation{
			Summary:    "Read the host's `Memory`, `CPU`, `Host` and `Disk` statistics.",
			Permission: "`operator:read`.",
			Response:   map[string]any{},
		})),
		on("/v1/agent/version", bind(get, h.version, spec.Operation{
			Summary:  "Read the build's `SHA`, `BuildDate` and `HumanVersion`, which is the version of Consul that it reports.",
			Response: map[string]string{},
		})),
		on("/v1/agent/ready", bind(get, h.ready, spec.Operation{
			Summary: "Report readiness: 200, or 503 with the reason. A server must be a Raft peer that has applied all committed entries and can write its" +
				" log. A client agent must reach a server that knows a leader.",
			Params: []spec.Param{
				spec.Flag("voter", "Also require this agent to be a voting server."),
				spec.Flag("leaderless", "Also pass for a server without a leader that can answer DNS: it has passed this check since it started, and"+
					" `dns_config.allow_stale` is on."),
			},
			Response: true,
		})),
		on("/v1/agent/security", bind(get, h.security, spec.Operation{
			Summary:    "List insecure settings and their fixes.",
			Permission: "`agent:read`.",
			Params:     []spec.Param{spec.Flag("warnings", "Also list ACL settings that keep DNS from resolving services.")},
			Response:   []SecurityFinding{},
		})),
		on("/v1/agent/problems", bind(get, h.problems, spec.Operation{
			Summary:    "List what keeps failing on this agent, with the last error, root cause first.",
			Permission: "`agent:read`. With `tokens`, also `service:read`. A sidecar is listed only with `service:read` on its own name.",
			Params: []spec.Param{
				spec.Flag("log", "Instead list the log's distinct warnings and errors of the last 15 minutes, up to 64, oldest first."),
				spec.String("tokens", "Instead list the registrations of this service and its sidecars whose ACL token can no longer sync them."),
			},
			Response: []problem.Problem{},
			Variants: []spec.Variant{{Status: 200, When: "With `log`", Body: []logging.Warning{}}, {Status: 200, When: "With `tokens`", Body: []TokenFault{}}},
		})),
		on("/v1/agent/at-rest", bind(get, h.atRest, spec.Operation{
			Summary:    "Report which keys encrypt this agent's stored data.",
			Permission: "`agent:read`.",
			Response:   AtRestReport{},
		})),
		on("/v1/agent/at-rest/rotate", bind(put, h.rotateAtRest, spec.Operation{
			Summary:    "Reload the key file and re-encrypt this agent's data with the active key.",
			Permission: "`agent:write`.",
			Response:   AtRestReport{},
		})),
		on("/v1/agent/reload", bind(put, h.reload, spec.Operation{
			Summary:    "Reload the configuration. The header `X-Lictor-Restart-Required` lists any changed keys that only a restart applies.",
			Permission: "`agent:write`.",
		})),
		on("/v1/agent/restart", bind(put, h.restart, spec.Operation{
			Summary: "Restart with the installed binary, without leaving the cluster. After a 200, `/v1/agent/ready` fails until the new agent serves." +
				" A 409 gives the reason for a refusal, such as an invalid configuration, and the agent keeps running." +
				" A voter waits about five seconds for its turn. Repeat a request that is refused with `quorum_at_risk`.",
			Permission: "`agent:write`.",
			Params:     []spec.Param{spec.Flag("force", "Restart although the cluster cannot spare this server.")},
		})),
		on("/v1/agent/bootstrap", bind(put, h.bootstrap, spec.Operation{
			Summary: "Override `bootstrap_expect` until the next restart, as `migrate cutover -in-place` does." +
				" A 409 means that the server already belongs to a cluster, or runs without `await_restore`.",
			Permission: "`operator:write`.",
			Params:     []spec.Param{spec.Int("expect", "The number of voting servers that form the cluster.").Required()},
		})),
		on("/v1/agent/leave", bind(put, h.leave, spec.Operation{
			Summary: "Leave the cluster gracefully, then shut down. A voter waits about five seconds for its turn." +
				" After a 409 with the reason `quorum_at_risk`, it keeps running.",
			Permission: "`agent:write`.",
			Params:     []spec.Param{spec.Flag("force", "Leave although the cluster cannot spare this server.")},
		})),
		on("/v1/agent/members", bind(get, h.members, spec.Operation{
			Summary:    "List the members of the gossip pool, as this agent sees them.",
			Permission: "Filtered by `node:read`.",
			Features:   spec.Filter,
			Params: []spec.Param{
				wanParam,
				spec.String("segment", "Only `_all` is accepted: there are no network segments."),
				spec.Flag("releases", "Include each member's Lictor release."),
				spec.Flag("ping", "Ping the servers in the LAN pool, and mark those that do not respond within 3 seconds."),
			},
			Response: []Member{},
		})),
		on("/v1/agent/join/", bind(put, h.join, spec.Operation{
			Path:       "{address}",
			Summary:    "Join the gossip pool of another agent.",
			Permission: "`agent:write`.",
			Params:     []spec.Param{wanParam},
		})),
		on("/v1/agent/force-leave/", bind(put, h.forceLeave, spec.Operation{
			Path:       "{node}",
			Summary:    "Mark a failed member as left.",
			Permission: "`operator:write`.",
			Params: []spec.Param{
				spec.Flag("prune", "Also remove it from the member list."),
				spec.Flag("wan", "Use the WAN pool."),
				spec.Flag("announce", "Tell the LAN pool that the node has left even if this agent does not know it, because it failed before this agent joined. "+
					"Excludes `prune` and `wan`."),
				spec.Flag("confirm", "With `announce` on a server, return 409 while servers of other datacenters list the node as a live WAN member."),
			},
		})),
		on("/v1/agent/metrics", bind(get, h.metrics, spec.Operation{
			Summary:    "Read this agent's metrics.",
			Permission: "`agent:read`.",
			Params: []spec.Param{spec.String("format",
				"`prometheus` selects the Prometheus format, as does `Accept: application/openmetrics-text` or `text/plain;version=0.0.4`.")},
			Response: telemetry.Summary{},
			Variants: []spec.Variant{{Status: 200, When: "In the Prometheus format", Body: spec.Text}},
		})),
		on("/v1/agent/metrics/stream", bind(get, h.metricsStream, spec.Operation{
			Summary:    "Stream this agent's metrics: one JSON object every ten seconds.",
			Permission: "`agent:read`.",
			Response:   telemetry.Summary{},
		})),
		on("/v1/agent/monitor", bind(get, h.monitor, spec.Operation{
			Summary:    "Stream this agent's log.",
			Permission: "`agent:read`.",
			Params: []spec.Param{
				spec.String("loglevel", "`trace`, `debug`, `info` (the default), `warn` or `error`."),
				spec.Flag("logjson", "Write each line as JSON."),
			},
			Response: spec.Text,
		})),
	}
}

func eventRoutes(s *Server) []route {
	h := eventHandler{s}
	return []route{
		on("/v1/event/fire/", bind(put, h.fire, spec.Operation{
			Path:       "{name}",
			Summary:    "Broadcast a user event by gossip, without a guarantee of delivery. The body is an optional payload.",
			Permission: "`event:write`.",
			Features:   spec.Datacenter,
			Params: []spec.Param{
				spec.String("node", "Only nodes whose name matches this regular expression."),
				spec.String("service", "Only nodes with a service that matches this regular expression."),
				spec.String("tag", "With `service`, only instances with a tag that matches this regular expression."),
			},
			Request:  spec.Optional{Body: spec.Binary},
			Response: userevent.Event{},
		})),
		on("/v1/event/list", bind(get, h.list, spec.Operation{
			Summary:    "List the recent events that this agent has received. The index identifies the last event, and does not grow.",
			Permission: "Filtered by `event:read`.",
			Features:   spec.Blocking,
			Params:     []spec.Param{spec.String("name", "Only events with this name.")},
			Response:   []*userevent.Event{},
		})),
	}
}
