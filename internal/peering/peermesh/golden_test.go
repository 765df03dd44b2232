package peermesh

import (
	"flag"
	"os"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/state"
)

var update = flag.Bool("update", false, "create missing golden files")

func textOf[A any](tx *state.Tx, query func(*state.Tx, acl.Authorizer, *A) (configentry.Document, uint64, error), args A) string {
	d, _, err := query(tx, acl.AllowAll(), &args)
	return must(d.Text, err) + "\n"
}

// Agents of other releases decode these results, so a field must keep its name and type. Each file has the result for a cluster
// with a peer, and then that for an empty cluster.
func TestGoldenResults(t *testing.T) {
	hash := peering.Hash("secret")
	log := newLog(t, setRoot(rootPEM("rsa")), &peering.Initialize{Identity: peering.Identity{ServerName: "server.near"}},
		register("n", catalog.Passing, catalog.Instance{Service: "consul", Meta: map[string]string{"grpc_tls_port": "8503"}}),
		sidecar("n", "api", catalog.Passing),
		entry("exported-services", "default", `"Services": [{"Name": "api", "Consumers": [{"Peer": "far"}, {"Peer": "missing"}]}]`),
		&peering.Establish{StreamSecret: "secret", Peering: peering.Peering{ID: "far", Name: "far", PeerID: "near", Mesh: true,
			PeerServerName: "server.far", PeerServerAddresses: []string{"192.0.2.2:8503"}}},
		&peering.Connect{ID: "far", StreamHash: hash})
	must(log.Apply(t.Context(), &peering.Import{ID: "far", Stream: peering.Find(log.DB().Read(), "far").Stream, Mesh: &peering.MeshImport{
		HasPeer: true,
		Trust:   &catalog.PeerTrust{TrustDomains: []string{"far.consul"}, Datacenter: "dc2", LocalName: "near", Roots: []string{"root"}},
		Gateways: []catalog.PeerGateway{{Node: "gateway", NodeID: "id", NodeAddress: "192.0.2.3", Status: catalog.Passing,
			LAN: catalog.ServiceAddress{Address: "192.0.2.4", Port: 8443}, WAN: catalog.ServiceAddress{Address: "192.0.2.5", Port: 443}}},
		Put: []catalog.PeerService{{Service: "db", Protocol: "tcp", Targets: []string{"db"}, Healthy: true}},
	}}))

	results := map[string]string{}
	for _, tx := range []*state.Tx{log.DB().Read(), newLog(t).DB().Read()} {
		results[PeersQuery.Name] += textOf(tx, Peers, struct{}{})
		results[ImportsQuery.Name] += textOf(tx, Imports, struct{}{})
		results[ImportQuery.Name] += textOf(tx, OneImport, Name{Peer: "far", Service: "db"})
		results[GatewaysQuery.Name] += textOf(tx, Gateways, "far")
		results[ExportsQuery.Name] += textOf(tx, Exports, struct{}{})
		results[CallersQuery.Name] += textOf(tx, Service{Datacenter: "dc1"}.Callers, "api")
		results[RoutesQuery.Name] += textOf(tx, ServerRoutes, struct{}{})
	}
	for name, got := range results {
		path := "testdata/" + name + ".jsonl"
		if _, err := os.Stat(path); *update && os.IsNotExist(err) {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want := string(must(os.ReadFile(path))); got != want {
			t.Errorf("the result of %s changed, but released agents decode it:\n%swant:\n%s", name, got, want)
		}
	}
}
