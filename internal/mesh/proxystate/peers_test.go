package proxystate

import (
	"testing"
	"testing/synctest"

	"lictor/internal/peering"
	"lictor/internal/state"
)

func (c *cluster) apply(command state.Command) {
	c.Helper()
	_, err := c.catalog.Log.Apply(c.Context(), command)
	c.check(err)
}

func (p *proxy) expectBySNI(when string, want bool) {
	p.Helper()
	for range 10 { // each snapshot can subscribe to further inputs
		synctest.Wait()
		snap, err := p.watch.Snapshot(p.az)
		if p.check(err); snap != nil {
			if snap.PeerCallers.BySNI != want {
				p.Errorf("%s: BySNI is %t, want %t", when, snap.PeerCallers.BySNI, want)
			}
			return
		}
	}
	p.Fatalf("%s: no snapshot", when)
}

// A sidecar drains all its connections when BySNI changes.
func TestEndOfPeeringDrainsNoSidecar(t *testing.T) {
	for _, mesh := range []bool{false, true} {
		inCluster(t, func(c *cluster) {
			c.peerMesh = true
			c.put(`{"Kind": "exported-services", "Name": "default", "Services": [{"Name": "web", "Consumers": [{"Peer": "west"}]}]}`)
			p := c.connect(Identity{Token: "old"})
			p.expectBySNI("before the peering exists", false)
			c.apply(&peering.Establish{Peering: peering.Peering{ID: "id", Name: "west", PeerID: "far", Mesh: mesh}, StreamSecret: "secret"})
			p.expectBySNI("with the peering", mesh)
			c.apply(&peering.Terminate{ID: "id", StreamHash: peering.Hash("secret")})
			p.expectBySNI("after the peer has deleted it", mesh)
			c.apply(&peering.Delete{ID: "id"})
			p.expectBySNI("after both have deleted it", mesh)
			c.put(`{"Kind": "exported-services", "Name": "default", "Services": [{"Name": "db", "Consumers": [{"Peer": "west"}]}]}`)
			p.expectBySNI("without the export", false)
		})
	}
}
