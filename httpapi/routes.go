package httpapi

import (
	"net/http"

	"lictor/internal/rpc"
)

// A route maps the HTTP methods of a path to handlers. A path that ends in a slash matches as a prefix.
type route struct {
	path     string
	methods  []string // in the order of the Allow header
	handlers []handler
}

// on builds a route from alternating methods and handlers.
func on(path string, pairs ...any) route {
	rt := route{path: path}
	for i := 0; i < len(pairs); i += 2 {
		rt.methods = append(rt.methods, pairs[i].(string))
		rt.handlers = append(rt.handlers, pairs[i+1].(handler))
	}
	return rt
}

func (rt *route) handlerOf(method string) handler {
	for i, m := range rt.methods {
		if m == method {
			return rt.handlers[i]
		}
	}
	return nil
}

const (
	get  = http.MethodGet
	put  = http.MethodPut
	post = http.MethodPost
	del  = http.MethodDelete
)

// routeTable returns every API route, bound to s. Callers that only need paths and methods may pass nil.
func routeTable(s *Server) []route {
	var (
		acls       = aclHandler{s}
		agent      = agentHandler{s}
		checks     = agentCheckHandler{s}
		services   = agentServiceHandler{s}
		auth       = authHandler{s}
		catalog    = catalogHandler{s}
		config     = configEntryHandler{s}
		connect    = connectHandler{s}
		coordinate = coordinateHandler{s}
		event      = eventHandler{s}
		health     = healthHandler{s}
		intentions = intentionHandler{s}
		keyring    = keyringHandler{s}
		kv         = kvHandler{s}
		kvHistory  = kvHistoryHandler{s}
		operator   = operatorHandler{s}
		peering    = peeringHandler{s}
		queries    = preparedQueryHandler{s}
		session    = sessionHandler{s}
		snapshot   = snapshotHandler{s}
		status     = statusHandler{s}
		summaries  = summaryHandler{s}
		tokens     = tokenHandler{s}
		txn        = txnHandler{s}
	)
	return []route{
		on("/v1/catalog/connect/", get, catalog.connect),
		on("/v1/catalog/datacenters", get, catalog.datacenters),
		on("/v1/catalog/deregister", put, catalog.deregister),
		on("/v1/catalog/gateway-services/", get, catalog.gatewayServices),
		on("/v1/catalog/maintenance/", put, catalog.maintenance),
		on("/v1/catalog/node-services/", get, catalog.nodeServices),
		on("/v1/catalog/node/", get, catalog.node),
		on("/v1/catalog/nodes", get, catalog.nodes),
		on("/v1/catalog/register", put, catalog.register),
		on("/v1/catalog/service/", get, catalog.service),
		on("/v1/catalog/services", get, catalog.services),
		on("/v1/coordinate/datacenters", get, coordinate.datacenters),
		on("/v1/coordinate/node/", get, coordinate.node),
		on("/v1/coordinate/nodes", get, coordinate.nodes),
		on("/v1/coordinate/update", put, coordinate.update),
		on("/v1/health/checks/", get, health.checks),
		on("/v1/health/connect/", get, health.connect),
		on("/v1/health/history", get, health.history),
		on("/v1/health/ingress/", get, health.ingress),
		on("/v1/health/node/", get, health.node),
		on("/v1/health/service/", get, health.service),
		on("/v1/health/state/", get, health.state),
		on("/v1/kv/", get, kv.get, put, kv.put, del, kv.delete),
		on("/v1/kv-list/", get, kv.details),
		on("/v1/kv-search/", get, kv.search),
		on("/v1/kv-history/deleted/", get, kvHistory.deleted),
		on("/v1/kv-history/plan/", get, kvHistory.plan),
		on("/v1/kv-history/apply", put, kvHistory.apply),
		on("/v1/kv-history/revisions/", del, kvHistory.purge),
		on("/v1/kv-history/rollback/", put, kvHistory.rollback),
		on("/v1/kv-history/settings", get, kvHistory.settings),
		on("/v1/kv-history/settings/", put, kvHistory.enable, del, kvHistory.disable),
		on("/v1/query", get, queries.list, post, queries.create),
		on("/v1/query/", get, queries.read, put, queries.update, del, queries.delete),
		on("/v1/session/create", put, session.create),
		on("/v1/session/destroy/", put, session.destroy),
		on("/v1/session/info/", get, session.info),
		on("/v1/session/list", get, session.list),
		on("/v1/session/node/", get, session.node),
		on("/v1/session/renew/", put, session.renew),
		on("/v1/snapshot", get, snapshot.save, put, snapshot.restore),
		on("/v1/status/leader", get, status.leader),
		on("/v1/status/peers", get, status.peers),
		on("/v1/txn", put, txn.apply),
		on("/v1/watch", get, newWatchHandler(s).stream),
		on("/v1/agent/self", get, agent.self),
		on("/v1/agent/host", get, agent.host),
		on("/v1/agent/security", get, agent.security),
		on("/v1/agent/ready", get, agent.ready),
		on("/v1/agent/version", get, agent.version),
		on("/v1/agent/at-rest", get, agent.atRest),
		on("/v1/agent/at-rest/rotate", put, agent.rotateAtRest),
		on("/v1/agent/reload", put, agent.reload),
		on("/v1/agent/leave", put, agent.leave),
		on("/v1/agent/members", get, agent.members),
		on("/v1/agent/join/", put, agent.join),
		on("/v1/agent/force-leave/", put, agent.forceLeave),
		on("/v1/agent/metrics", get, agent.metrics),
		on("/v1/agent/metrics/stream", get, agent.metricsStream),
		on("/v1/agent/monitor", get, agent.monitor),
		on("/v1/agent/services", get, services.list),
		on("/v1/agent/service/", get, services.read),
		on("/v1/agent/service/register", put, services.register),
		on("/v1/agent/service/deregister/", put, services.deregister),
		on("/v1/agent/service/maintenance/", put, services.serviceMaintenance),
		on("/v1/agent/checks", get, checks.list),
		on("/v1/agent/check/register", put, checks.register),
		on("/v1/agent/check/deregister/", put, checks.deregister),
		on("/v1/agent/check/pass/", put, checks.markPassing),
		on("/v1/agent/check/warn/", put, checks.markWarning),
		on("/v1/agent/check/fail/", put, checks.markCritical),
		on("/v1/agent/check/update/", put, checks.update),
		on("/v1/agent/health/service/id/", get, services.healthByID),
		on("/v1/agent/health/service/name/", get, services.healthByName),
		on("/v1/agent/maintenance", put, services.nodeMaintenance),
		on("/v1/connect/ca/configuration", get, connect.caConfiguration, put, connect.caConfigure),
		on("/v1/connect/ca/roots", get, connect.caRoots),
		on("/v1/agent/connect/authorize", post, connect.authorize),
		on("/v1/agent/connect/ca/leaf/", get, connect.caLeaf),
		on("/v1/agent/connect/ca/roots", get, connect.caRoots),
		on("/v1/connect/intentions", get, intentions.list, post, intentions.create),
		on("/v1/connect/intentions/", get, intentions.read, put, intentions.update, del, intentions.delete),
		on("/v1/connect/intentions/check", get, intentions.check),
		on("/v1/connect/intentions/exact", get, intentions.readExact, put, intentions.upsert, del, intentions.deleteExact),
		on("/v1/connect/intentions/match", get, intentions.match),
		on("/v1/discovery-chain/", get, config.discoveryChain, post, config.discoveryChain),
		on("/v1/event/fire/", put, event.fire),
		on("/v1/event/list", get, event.list),
		on("/v1/internal/service-virtual-ip", put, catalog.setVirtualIPs),
		on("/v1/internal/ui/catalog-overview", get, summaries.overview),
		on("/v1/internal/ui/gateway-intentions/", get, summaries.gatewayIntentions),
		on("/v1/internal/ui/gateway-services-nodes/", get, summaries.gatewayServices),
		on("/v1/internal/ui/metrics-proxy/", get, summaries.metricsProxy),
		on("/v1/internal/ui/node/", get, summaries.node),
		on("/v1/internal/ui/nodes", get, summaries.nodes),
		on("/v1/internal/ui/service-topology/", get, summaries.topology),
		on("/v1/internal/ui/services", get, summaries.services),
		on("/v1/operator/usage", get, catalog.usage),
		on("/v1/operator/top", get, operator.top),
		on("/v1/operator/server-checks", get, operator.serverChecks),
		on("/v1/operator/quota", get, operator.quotaGet),
		on("/v1/operator/quota/", get, operator.quotaGet, put, operator.quotaSet, del, operator.quotaDelete),
		on("/v1/operator/verify", get, operator.verifyReport, post, operator.verify),
		on("/v1/operator/raft/configuration", get, operator.raftConfiguration),
		on("/v1/operator/raft/peer", del, operator.raftRemovePeer),
		on("/v1/operator/raft/transfer-leader", post, operator.raftTransferLeader),
		on("/v1/operator/autopilot/configuration", get, operator.autopilotConfiguration, put, operator.autopilotConfigure),
		on("/v1/operator/autopilot/health", get, operator.autopilotHealth),
		on("/v1/operator/autopilot/state", get, operator.autopilotState),
		on("/v1/operator/kv-replication", get, operator.kvReplication),
		on("/v1/operator/upgrade", get, operator.upgradeStatus),
		on("/v1/operator/upgrade/finalize", post, operator.upgradeFinalize),
		on("/v1/operator/keyring", get, keyring.list, post, keyring.install, put, keyring.use, del, keyring.remove),
		on("/v1/acl/auth-method", put, acls.ifEnabled(auth.methodCreate)),
		on("/v1/acl/auth-method/", get, acls.ifEnabled(auth.methodRead), put, acls.ifEnabled(auth.methodUpdate), del, acls.ifEnabled(auth.methodDelete)),
		on("/v1/acl/auth-methods", get, acls.ifEnabled(auth.methodList)),
		on("/v1/acl/binding-rule", put, acls.ifEnabled(auth.ruleCreate)),
		on("/v1/acl/binding-rule/", get, acls.ifEnabled(auth.ruleRead), put, acls.ifEnabled(auth.ruleUpdate), del, acls.ifEnabled(auth.ruleDelete)),
		on("/v1/acl/binding-rules", get, acls.ifEnabled(auth.ruleList)),
		on("/v1/acl/bootstrap", put, acls.ifEnabled(acls.bootstrap)),
		on("/v1/acl/explain", post, acls.ifEnabled(auth.explain)),
		on("/v1/acl/login", post, acls.ifEnabled(auth.login)),
		on("/v1/acl/logout", post, acls.ifEnabled(auth.logout)),
		on("/v1/acl/oidc/auth-url", post, acls.ifEnabled(auth.oidcAuthURL)),
		on("/v1/acl/oidc/callback", post, acls.ifEnabled(auth.oidcCallback)),
		on("/v1/acl/policies", get, acls.ifEnabled(acls.policyList)),
		on("/v1/acl/policy", put, acls.ifEnabled(acls.policyCreate)),
		on("/v1/acl/policy/", get, acls.ifEnabled(acls.policyRead), put, acls.ifEnabled(acls.policyUpdate), del, acls.ifEnabled(acls.policyDelete)),
		on("/v1/acl/policy/name/", get, acls.ifEnabled(acls.policyReadByName)),
		on("/v1/acl/replication", get, acls.ifEnabled(acls.replication)),
		on("/v1/acl/role", put, acls.ifEnabled(acls.roleCreate)),
		on("/v1/acl/role/", get, acls.ifEnabled(acls.roleRead), put, acls.ifEnabled(acls.roleUpdate), del, acls.ifEnabled(acls.roleDelete)),
		on("/v1/acl/role/name/", get, acls.ifEnabled(acls.roleReadByName)),
		on("/v1/acl/roles", get, acls.ifEnabled(acls.roleList)),
		on("/v1/acl/templated-policies", get, acls.ifEnabled(acls.templateList)),
		on("/v1/acl/templated-policy/name/", get, acls.ifEnabled(acls.templateRead)),
		on("/v1/acl/templated-policy/preview/", post, acls.ifEnabled(acls.templatePreview)),
		on("/v1/acl/token", put, acls.ifEnabled(tokens.create)),
		on("/v1/acl/token/", get, acls.ifEnabled(tokens.read), put, acls.ifEnabled(tokens.update), del, acls.ifEnabled(tokens.delete)),
		on("/v1/acl/token/self", get, acls.ifEnabled(tokens.self)),
		on("/v1/acl/tokens", get, acls.ifEnabled(tokens.list)),
		on("/v1/agent/token/", put, acls.ifEnabled(tokens.setAgentToken)),
		on("/v1/internal/acl/authorize", post, acls.ifEnabled(acls.authorize)),
		on("/v1/internal/ui/oidc-auth-methods", get, acls.ifEnabled(auth.oidcMethods)),
		on("/v1/config", put, config.put),
		on("/v1/config/", get, config.get, del, config.delete),
		on("/v1/exported-services", get, config.exportedServices),
		on("/v1/peering/", get, peering.read, del, peering.delete),
		on("/v1/peerings", get, peering.list),
		on("/v1/internal/ui/exported-services", get, peering.exported),
		on("/v1/peering/establish", post, peering.establish),
		on("/v1/peering/token", post, peering.token),

		// Consul endpoints that are not implemented.
		on("/v1/internal/federation-state/", get, notImplemented("WAN federation through mesh gateways")),
		on("/v1/internal/federation-states", get, notImplemented("WAN federation through mesh gateways")),
		on("/v1/internal/federation-states/mesh-gateways", get, notImplemented("WAN federation through mesh gateways")),
	}
}

// notImplemented returns a handler that responds with 501 and names the missing feature.
func notImplemented(feature string) handler {
	return func(http.ResponseWriter, *http.Request) (any, error) {
		return nil, rpc.Errorf(rpc.NotImplemented, "%s: not in this version of Lictor yet", feature)
	}
}
