package stream

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/state"
)

// An upgrade changes only gossip, which no watch covers.
func TestGatewayIsExportedOnceItsAgentIsUpgraded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := must(state.NewLocal(1, slices.Concat(catalog.Tables(), ca.Tables(), configentry.Tables(), peering.Tables(), peering.MeshTables())...))
		for _, node := range []string{"agentless", "current", "Old"} {
			must(log.Apply(t.Context(), &catalog.Register{Node: node, Address: "192.0.2.1",
				Service: &catalog.Instance{Kind: catalog.MeshGatewayKind, ID: "gateway", Service: "gateway", Port: 8443}}))
		}
		peer, tx := &peering.Peering{ID: "id", Name: "far", PeerID: "remote", Mesh: true}, log.DB().Write(2000)
		peering.Peerings.Insert(tx, peer)
		ca.RootTable.Insert(tx, &ca.Root{ID: "root", Active: true, ExternalTrustDomain: "near", RootCert: string(must(os.ReadFile("../testdata/roots/rsa.pem")))})
		tx.Commit()
		upgraded, conn := false, bufferConn{data: new(bytes.Buffer)}
		manager := &Manager{Log: log, Datacenter: "dc1", Addresses: func() []string { return nil },
			Agents: func() peering.Agents { return peering.Agents{"current": true, "old": upgraded} }}
		e := &exporter{session: &session{Manager: manager, peer: peer, conn: conn}}
		expectSent := func(want ...string) {
			t.Helper()
			var u update
			if err := cmp.Or(e.round(log.DB().Read()), readFrame(conn, &u, maxUpdate, silenceTimeout)); err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, b := range u.Mesh.Gateways {
				var g catalog.PeerGateway
				must(g.UnmarshalMsg(b))
				got = append(got, g.Node)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("sent the gateways %q, want %q", got, want)
			}
		}
		expectSent("agentless", "current")
		upgraded = true
		if err := e.awaitChange(t.Context(), log.DB().Read().Watch()); err != nil {
			t.Fatal(err)
		}
		expectSent("agentless", "current", "Old")
	})
}

// BenchmarkExportRound measures a round without changes, which every change costs too, with 1,000 exported mesh services.
func BenchmarkExportRound(b *testing.B) {
	log := must(state.NewLocal(1, slices.Concat(catalog.Tables(), ca.Tables(), configentry.Tables(), peering.Tables(), peering.MeshTables())...))
	var services []any
	for i := range 1000 {
		name := fmt.Sprint("service-", i)
		services = append(services, map[string]any{"Name": name, "Consumers": []any{map[string]any{"Peer": "far"}}})
		must(log.Apply(b.Context(), &catalog.Register{Node: name, Address: "192.0.2.1",
			Service: &catalog.Instance{Kind: catalog.ConnectProxy, ID: "proxy", Service: name + "-proxy", Proxy: catalog.Proxy{DestinationServiceName: name}}}))
	}
	entry := must(configentry.Parse(configentry.Form{"Kind": "exported-services", "Name": "default", "Services": services}))
	must(log.Apply(b.Context(), &configentry.Put{Entry: *entry}))
	peer, tx := &peering.Peering{ID: "id", Name: "far", PeerID: "remote", Mesh: true}, log.DB().Write(2000)
	peering.Peerings.Insert(tx, peer)
	ca.RootTable.Insert(tx, &ca.Root{ID: "root", Active: true, ExternalTrustDomain: "near", RootCert: string(must(os.ReadFile("../testdata/roots/rsa.pem")))})
	tx.Commit()
	manager := &Manager{Log: log, Datacenter: "dc1", Agents: func() peering.Agents { return peering.Agents{"server": true} }}
	e := &exporter{session: &session{Manager: manager, peer: peer, conn: bufferConn{data: new(bytes.Buffer)}}}
	if err := e.round(log.DB().Read()); err != nil || len(e.mesh.services) != len(services) {
		b.Fatalf("%d mesh services, %v", len(e.mesh.services), err)
	}
	for b.Loop() {
		if err := e.round(log.DB().Read()); err != nil {
			b.Fatal(err)
		}
	}
}
