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

func (p *proxy) settledSnapshot(when string) *Snapshot {
	p.Helper()
	for range 10 { // each snapshot can subscribe to further inputs
		synctest.Wait()
		snap, err := p.watch.Snapshot(p.az)
		if p.check(err); snap != nil {
			return snap
		}
	}
	p.Fatalf("%s: no snapshot", when)
	return nil
}

func (p *proxy) expectBySNI(when string, want bool) {
	p.Helper()
	if got := p.settledSnapshot(when).PeerCallers.BySNI; got != want {
		p.Errorf("%s: BySNI is %t, want %t", when, got, want)
	}
}

// A gateway that has lost its agent still relays the callers of a deleted peering, including those that an intention denied.
func TestSidecarRefusesGatewayAfterLastPeering(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.peerMesh = true
		c.apply(&peering.Establish{Peering: peering.Peering{ID: "id", Name: "west", PeerID: "far", Mesh: true}, StreamSecret: "secret"})
		p := c.connect(Identity{Token: "old"})
		if !p.settledSnapshot("with the peering").HasPeers {
			t.Error("the sidecar admits the mesh gateway while the peering exists")
		}
		c.apply(&peering.Delete{ID: "id"})
		if !p.settledSnapshot("without the peering").HasPeers {
			t.Error("the sidecar admits the mesh gateway after the last peering is deleted")
		}
	})
}

// The restore of a snapshot from before the first peering clears ca.Roots.PeerMesh, but such a gateway still relays.
func TestSidecarRefusesGatewayAfterRestore(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.peerMesh = true
		c.apply(&peering.Establish{Peering: peering.Peering{ID: "id", Name: "west", PeerID: "far", Mesh: true}, StreamSecret: "secret"})
		p := c.connect(Identity{Token: "old"})
		p.settledSnapshot("before the restore")
		c.peerMesh = false
		c.apply(&peering.Delete{ID: "id"})
		if snap := p.settledSnapshot("after the restore"); snap.Roots.PeerMesh || !snap.HasPeers {
			t.Errorf("PeerMesh is %t and HasPeers is %t, want false and true", snap.Roots.PeerMesh, snap.HasPeers)
		}
	})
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
