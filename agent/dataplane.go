package agent

import (
	"cmp"
	"net"
	"slices"
	"time"

	"lictor/agent/dataplane"
	"lictor/catalog"
	"lictor/internal/foundation/logging"
	"lictor/internal/grpcserver"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

// registerDataplane adds the methods of consul-dataplane to the gRPC servers.
func (a *Agent) registerDataplane(servers ...*grpcserver.Server) {
	if a.server == nil {
		dataplane.RegisterRefusals(a.Problems, servers...)
		return
	}
	auth := dataplane.Authenticator{ACLsEnabled: a.acls.Enabled, Resolve: a.acls.ResolveLocal}
	discovery := dataplane.NewDiscovery(dataplane.DiscoveryConfig{
		Authenticator: auth, Cluster: dataplaneCluster{a}, Balance: a.Cfg.Raft.Performance.BalanceXDS,
		Log: a.Log.With(logging.Module, "agent.dataplane"), Metrics: a.Metrics,
	})
	a.tasks.Go(func() { discovery.Run(a.ctx) })
	gate := dataplane.NewGate(dataplane.GateConfig{
		Authenticator: auth, Admit: a.http.AdmitCall, Audit: a.audit.auditCall, Views: a.views, Meter: a.meter, Metrics: a.Metrics,
	})
	services := dataplane.Services{
		Discovery: dataplane.GatedDiscovery{Gate: gate, Discovery: discovery},

		Dataplane: dataplane.Bootstrap{Gate: gate, Discovery: discovery, Datacenter: a.Cfg.Node.Datacenter},
		ACL:       dataplane.Logins{Gate: gate, Caller: a.caller},

		DNS: dataplane.DNS{Server: a.dns},
	}
	for _, s := range servers {
		services.Register(s)
	}
}

// dataplaneCluster implements dataplane.Cluster.
type dataplaneCluster struct{ a *Agent }

func (c dataplaneCluster) others() []rpc.Target {
	return slices.DeleteFunc(slices.Clone(c.a.route.Servers.All()), func(t rpc.Target) bool { return t.ID == c.a.local.Node.ID })
}

func (c dataplaneCluster) Servers() ([]dataplane.Server, <-chan struct{}) {
	changed, self := c.a.route.Servers.Changed(), c.a.local.Node
	servers := []dataplane.Server{{ID: self.ID, Address: self.Address}}
	add := func(id, address string) {
		host, _, _ := net.SplitHostPort(address)
		servers = append(servers, dataplane.Server{ID: id, Address: host})
	}
	for _, t := range c.others() {
		add(t.ID, t.Address)
	}
	// A server that sees no quorum may be the one that is cut off, and its pods must still know the others.
	voters, _, _ := c.a.server.Raft.Servers() // empty after an error
	voters = slices.DeleteFunc(voters, func(v raftstore.Server) bool { return !v.Voter })
	unseen := slices.DeleteFunc(slices.Clone(voters), func(v raftstore.Server) bool {
		return slices.ContainsFunc(servers, func(s dataplane.Server) bool { return s.ID == v.ID })
	})
	if 2*len(unseen) >= len(voters) {
		for _, v := range unseen {
			add(v.ID, v.Address)
		}
	}
	slices.SortFunc(servers[1:], func(a, b dataplane.Server) int { return cmp.Compare(a.ID, b.ID) })
	tx := c.a.server.Raft.DB().Read().Unwatched()
	for i := range servers {
		servers[i].Version = c.a.Build.Version
		if node := catalog.FindNodeByID(tx, servers[i].ID); node != nil {
			servers[i].WANAddress = node.TaggedAddresses["wan"]
		}
	}
	return servers, changed
}

func (c dataplaneCluster) Status() (withoutLeader time.Duration, stalled, leaving bool) {
	s := c.a.server.Raft.Status()
	return s.Age, s.Phase == raftstore.Stalled, c.a.pools.leaving.Load()
}

func (c dataplaneCluster) Pods() int {
	return catalog.CountProxiesWithoutAgent(c.a.server.Raft.DB().Read().Unwatched())
}

func (c dataplaneCluster) OthersReady() bool {
	return !slices.ContainsFunc(c.others(), func(t rpc.Target) bool { return !c.a.route.KnowsLeader(t) })
}
