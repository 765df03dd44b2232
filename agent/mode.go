package agent

import (
	"cmp"
	"lictor/agent/client"
	"lictor/agent/server"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/view"
	"lictor/raftstore"
)

// openMode starts server mode or client mode.
func (a *Agent) openMode() error {
	triggerSync := func() { a.local.ServersChanged() } // a.local is created later
	if !a.Cfg.Server.Server {
		registry := new(rpc.Registry[acl.Authorizer])
		server.DeclareMethods(registry)
		c := client.New(a.Env, a.pools.lan, a.transport.dialServer, registry, triggerSync)
		server.DeclareQueries(c.Views)
		a.route, a.views, a.caller, a.snapshots = c.Router, c.Views, c, c
		a.acls.open(c, func() *view.Views { return c.Views }, nil)
		return nil
	}
	s := server.New(&server.Deps{
		Env: a.Env, LAN: a.pools.lan, WAN: a.pools.wan, Mux: a.transport.mux, TLS: a.transport.certs, Dial: a.transport.dialServer, DialRaft: a.transport.dialRaft,
		DialPeer: a.transport.wan().Dial, CatalogNode: a.node, Tags: a.pools.tags, ResolveInTx: a.acls.inTx(), TriggerSync: triggerSync, OnBootstrapReset: a.audit.auditBootstrapReset,
		Build: a.Build.id(),
		NewResolver: func(node *raftstore.Node) server.ResolveFunc {
			return a.acls.open(a.caller, func() *view.Views { return a.server.Views }, node)
		},
	})
	a.server, a.route, a.caller, a.snapshots = s, s.Router, s, s
	err := s.Open()
	a.views = s.Views
	return err
}

// id identifies the source of a build. The date stands in for an unknown revision.
func (b Build) id() string { return b.Own + ":" + cmp.Or(b.Revision, b.Date) }
