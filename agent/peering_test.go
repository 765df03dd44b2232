package agent

import (
	"testing"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/peering"
	"lictor/internal/state"
)

// importSecretService stores the peering "far" with one imported instance.
func importSecretService(t testing.TB, log state.Log) {
	t.Helper()
	hash := peering.Hash("x")
	for _, c := range []state.Command{&peering.Offer{ID: "id", Name: "far", TokenHash: hash}, &peering.Redeem{ID: "id", TokenHash: hash, StreamHash: hash}} {
		if _, err := log.Apply(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	p, err := log.Apply(t.Context(), &peering.Connect{ID: "id", StreamHash: hash})
	if err != nil {
		t.Fatal(err)
	}
	put := []*peering.Instance{{Node: "secret-far", Service: "secret-far", ID: "secret-far", Status: catalog.Passing}}
	if _, err := log.Apply(t.Context(), &peering.Import{ID: "id", Stream: p.(*peering.Peering).Stream, Put: put}); err != nil {
		t.Fatal(err)
	}
}

func (r *aclAgent) addPeeringRequirements(d *callTable) {
	importSecretService(d.t, r.server.Raft)
	r.must("PUT", "/v1/config", `{"Kind": "exported-services", "Name": "default", "Services": [{"Name": "secret-export", "Consumers": [{"Peer": "far"}]}]}`)
	const read, write = `peering = "read"`, `peering = "write"`
	addQuery(d, peering.ListQuery, struct{}{}, requirement{rules: read, insufficient: `peering = "deny" operator = "write"`})
	addQuery(d, peering.ExportedQuery, "far", requirement{rules: `service "secret-export" { policy = "read" }`, insufficient: write, shows: "secret-export"})
	addMethod(d, peering.TokenMethod, peering.Request{PeerName: "-"}, requirement{rules: write, insufficient: read, fails: "not a valid peer name"})
	addMethod(d, peering.EstablishMethod, peering.Request{PeerName: "a", PeeringToken: "!"}, requirement{rules: write, insufficient: read, fails: "failed to decode"})
	addMethod(d, peering.DeleteMethod, "missing", requirement{rules: write, insufficient: read})
	const all = `service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } `
	imported := requirement{rules: all, insufficient: all + `service "db" { policy = "deny" }`, shows: "secret-far"}
	addQuery(d, catalog.PeerQuery(catalog.NodesQuery), catalog.Nodes{Peer: "far"}, imported)
	addQuery(d, catalog.PeerQuery(catalog.NodeQuery), catalog.OnNode{Node: "secret-far", Peer: "far"}, imported)
	addQuery(d, catalog.PeerQuery(catalog.NodeServicesQuery), catalog.OnNode{Node: "secret-far", Peer: "far"}, imported)
	addQuery(d, catalog.PeerQuery(catalog.ServicesQuery), catalog.Services{Peer: "far"}, imported)
	addQuery(d, catalog.PeerQuery(catalog.NodeChecksQuery), catalog.NodeChecks{Node: "secret-far", Peer: "far"}, imported)
	addQuery(d, catalog.PeerQuery(catalog.ServiceChecksQuery), catalog.ServiceChecks{Service: "secret-far", Peer: "far"}, imported)
	addQuery(d, catalog.PeerQuery(catalog.ChecksInStateQuery), catalog.ChecksInState{State: "any", Peer: "far"}, imported)
	addQuery(d, catalog.PeerQuery(summary.NodesQuery), summary.NodesRequest{Peer: "far"}, imported)
}
