package agent

import (
	"lictor/catalog/clusterreg"
	"lictor/internal/registry"
)

// newRegistry returns the registry behind the agent endpoints for services and checks.
func (a *Agent) newRegistry() registry.Registry {
	local := &registry.Local{
		Node: a.Cfg.Node.Name, Services: a.local, Checks: a.local, StrictPermissions: a.Cfg.ACL.StrictPermissions, TrackBuiltinProxy: a.local.TrackBuiltinProxy,
	}
	all := a.withClusterRegistration(local)
	if !a.acls.Guards() {
		return &registry.Unguarded{Registry: all, Local: local}
	}
	return &registry.Guarded{Registry: all, Local: local, Owners: a.local, Servers: a.acls.AskServers}
}

func (a *Agent) withClusterRegistration(local *registry.Local) registry.Registry {
	if !a.Cfg.ServerChecks.Registration.Enabled {
		return local
	}
	reporter := clusterreg.NewReporter(a.caller, a.Cfg.Node.Name)
	a.tasks.Go(func() { reporter.Run(a.ctx) })
	cluster := &registry.Cluster{Caller: a.caller, Views: a.views, Reporter: reporter}
	return &registry.Combined{Local: local, Cluster: cluster, Origins: a.local}
}
