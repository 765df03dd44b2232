package proxystate

import (
	"slices"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/peering/peermesh"
	"lictor/internal/view"
)

func TestOnlyCallsToPeersAvoidLocalGatewayOfOlderAgent(t *testing.T) {
	inCluster(t, func(c *cluster) {
		view.Handle(c.manager.Views, summary.ServiceDumpQuery, summary.Service{Gateways: configentry.Gateways{}, Datacenter: "dc1"}.ServiceDump)
		c.update(func() { c.releases = peering.Agents{"current": true, "old": false} })
		for _, node := range []string{"agentless", "current", "old"} {
			c.apply(&catalog.Register{Node: node, Address: "192.0.2.1", Service: &catalog.Instance{Kind: catalog.MeshGatewayKind, ID: "g", Service: "g", Port: 1}})
		}
		c.callWest()
		web, local := sidecarOf("web"), catalog.MeshGateway{Mode: "local"}
		web.Proxy.Upstreams = []catalog.Upstream{{DestinationName: "db", DestinationPeer: "west", MeshGateway: local},
			{DestinationName: "db", Datacenter: "dc2", MeshGateway: local}}
		c.register(web, "old")
		p := c.connect(Identity{Token: "old"})
		expect := func(when string, upstream int, want ...string) {
			t.Helper()
			snap := p.settledSnapshot(when)
			var got []string
			for _, target := range snap.Upstreams[upstream].Targets {
				for _, e := range snap.Endpoints[target.Gateways] {
					got = append(got, e.Node.Node)
				}
			}
			if !slices.Equal(got, want) {
				c.Errorf("%s: the gateways are %q, want %q", when, got, want)
			}
		}
		expect("to a peer", 0, "agentless", "current")
		expect("to a datacenter", 1, "agentless", "current", "old")
		c.update(func() { c.releases = peering.Agents{"current": true, "old": true} })
		time.Sleep(peermesh.AgentsInterval)
		expect("after the upgrade", 0, "agentless", "current", "old")
	})
}
