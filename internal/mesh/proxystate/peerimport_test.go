package proxystate

import (
	"slices"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/topology"
	"lictor/internal/peering"
	"lictor/internal/peering/peermesh"
	"lictor/internal/state"
	"lictor/internal/view"
)

// importFromWest stores the peer's gateways, all on one node, and its services "front" (HTTP) and "db" (TCP), which are not healthy.
type importFromWest struct {
	state.Command
	gatewayPorts []int
}

func (c importFromWest) Apply(tx *state.Tx) (any, error) {
	mesh := catalog.PeerMesh{Peer: "west", Trust: &catalog.PeerTrust{TrustDomains: []string{"wtd"}, Datacenter: "dc9", LocalName: "east"}}
	for _, port := range c.gatewayPorts {
		mesh.Gateways = append(mesh.Gateways, catalog.PeerGateway{Node: "edge", LAN: catalog.ServiceAddress{Address: "192.0.2.7", Port: port},
			Status: catalog.Passing})
	}
	catalog.PutPeerMesh(tx, mesh)
	catalog.PutPeerService(tx, catalog.PeerService{Peer: "west", Service: "front", Protocol: "http"})
	catalog.PutPeerService(tx, catalog.PeerService{Peer: "west", Service: "db", Protocol: "tcp"})
	return nil, nil
}

// callWest registers the sidecar with an upstream for each of the peer's services.
func (c *cluster) callWest() {
	view.Handle(c.manager.Views, peermesh.ImportQuery.Query, peermesh.OneImport)
	view.Handle(c.manager.Views, peermesh.GatewaysQuery.Query, peermesh.Gateways)
	c.peerMesh = true
	c.apply(&peering.Establish{Peering: peering.Peering{ID: "id", Name: "west", PeerID: "far", Mesh: true}, StreamSecret: "secret"})
	c.apply(importFromWest{gatewayPorts: []int{1, 2}})
	web := sidecarOf("web")
	web.Proxy.Upstreams = []catalog.Upstream{{DestinationName: "front", DestinationPeer: "west"}, {DestinationName: "db", DestinationPeer: "west"}}
	c.register(web, "old")
}

func (p *proxy) expectPassingPorts(snap *Snapshot, key EndpointKey, want ...int) {
	p.Helper()
	var got []int
	for _, e := range snap.Endpoints[key] {
		if e.Checks[0].Status == catalog.Passing {
			got = append(got, e.Service.Port)
		}
	}
	if !slices.Equal(got, want) {
		p.Errorf("%+v has the passing ports %v, want %v", key, got, want)
	}
}

func TestImportedHTTPServiceHasHealthOfGateways(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.update(func() { c.tokens["old"] = writeWeb })
		c.callWest()
		p := c.connect(Identity{Token: "old"})
		snap := p.settledSnapshot("at first")
		front, db := snap.Upstreams[0].Targets["peer"], snap.Upstreams[1].Targets["peer"]
		p.expectPassingPorts(snap, front.Instances)
		p.expectPassingPorts(snap, front.PeerGateways, 1, 2)
		if db.PeerGateways != (EndpointKey{}) {
			t.Error("a TCP service has no routes, so its own health must decide")
		}
	})
}

// The query returns all gateways to any proxy, so none remains from the results of a deleted token.
func TestPeerGatewaysFollowProxysOwnToken(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.update(func() { c.tokens["new"] = writeWeb })
		c.callWest()
		p := c.connect(Identity{Token: "new", Presented: true})
		p.settledSnapshot("at first")
		c.update(func() { delete(c.tokens, "old") })
		time.Sleep(3 * maxBackoff)
		c.apply(importFromWest{gatewayPorts: []int{3, 4}})
		snap := p.settledSnapshot("with other gateways")
		p.expectPassingPorts(snap, snap.Upstreams[0].Targets["peer"].PeerGateways, 3, 4)
	})
}

// The first upstream that leads to a cluster defines its limits.
func TestImportPrecedesAliasWithoutInstances(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.update(func() { c.tokens["old"] = writeWeb + readServices })
		c.callWest()
		view.Handle(c.manager.Views, peermesh.ImportsQuery.Query, peermesh.Imports)
		view.Handle(c.manager.Views, topology.UpstreamsQuery, topology.Service{Datacenter: "dc1"}.Upstreams)
		c.put(`{"Kind": "service-intentions", "Name": "alias", "Sources": [{"Name": "web", "Action": "allow"}]}`)
		c.put(`{"Kind": "service-resolver", "Name": "alias", "Redirect": {"Service": "db", "Peer": "west"}}`)
		web := sidecarOf("web")
		web.Proxy.Mode, web.Proxy.Upstreams = "transparent", nil
		c.register(web, "old")
		var names []string
		for _, u := range c.connect(Identity{Token: "old"}).settledSnapshot("at first").Upstreams {
			names = append(names, u.DestinationName)
		}
		if want := []string{"db", "front", "alias"}; !slices.Equal(names, want) {
			t.Errorf("the upstreams are %v, want %v", names, want)
		}
	})
}
