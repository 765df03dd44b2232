package agent

import "lictor/agent/registry"

// newRegistry returns the registry behind the agent endpoints for services and checks.
func (a *Agent) newRegistry() registry.Registry {
	local := &registry.Local{Node: a.Cfg.Node.Name, Services: a.local, Checks: a.local, StrictPermissions: a.Cfg.ACL.StrictPermissions}
	if !a.Cfg.ServerChecks.Registration.Enabled {
		return local
	}
	cluster := &registry.Cluster{Caller: a.caller, Views: a.views}
	return &registry.Combined{Local: local, Cluster: cluster, Origins: a.local}
}
