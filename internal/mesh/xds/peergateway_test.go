package xds

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/xds/resources"
)

// unsignedGateway returns a mesh gateway that exports the HTTP service api and the TCP service db, and the cluster of api.
func unsignedGateway(a *testAgent) (*proxystate.Snapshot, string) {
	a.put(`{"Kind":"service-defaults","Name":"api","Protocol":"http"}`)
	a.setSidecar(webSidecar(catalog.Proxy{Upstreams: []catalog.Upstream{{DestinationName: "api", LocalBindPort: 1}, {DestinationName: "db", LocalBindPort: 2}}}))
	snap := a.snapshot()
	west := proxystate.TrustedPeer{Name: "west", PeerTrust: &catalog.PeerTrust{TrustDomains: []string{"wtd"}, Datacenter: "dc9", Roots: []string{"root"}}}
	for _, u := range snap.Upstreams {
		u.WithoutTLS = u.DestinationName == "db"
		snap.MeshGateway.Peering.Exports = append(snap.MeshGateway.Peering.Exports, proxystate.ExportedService{Upstream: u, Peers: []proxystate.TrustedPeer{west}})
	}
	cluster := snap.Upstreams[0].Chain.Targets["api.default.default.dc1"].Name
	snap.Service.Kind, snap.Upstreams, snap.Leaf = catalog.MeshGatewayKind, nil, &ca.Leaf{}
	return snap, cluster
}

func TestGatewayWhileCACannotSign(t *testing.T) {
	const secret = "unnamed_cert_e3b0c442"
	for name, tc := range map[string]struct {
		envoy          resources.Series
		resumes, keeps bool
	}{
		"Envoy has the secret": {36, true, true},
		"new Envoy":            {36, false, false}, // it would wait for the secret, and serve nothing meanwhile
		"inline certificates":  {35, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newTestAgent(t)
				snap, api := unsignedGateway(a)
				c := newConfiguration(a.server, proxystate.Identity{ID: "gateway"}, tc.envoy, slog.New(slog.DiscardHandler))
				defer c.close()
				clusters, secrets := &request{TypeUrl: clusterType}, &request{TypeUrl: secretType, ResourceNamesSubscribe: []string{secret}}
				if tc.resumes {
					clusters.InitialResourceVersions, secrets.InitialResourceVersions = map[string]string{api: "1"}, map[string]string{secret: "1"}
				}
				a.check(c.receive(clusters))
				sent := func(snap *proxystate.Snapshot) (text string) {
					c.setSnapshot(snap)
					for _, r := range c.responses(time.Now()) {
						text += describe(r) + " "
					}
					return text
				}
				text := sent(snap)
				if strings.Contains(text, "+"+api) != tc.keeps || !strings.Contains(text, "+db.") || c.failure != "" {
					t.Errorf("sent %q (failure %q), want db, and api only if %t", text, c.failure, tc.keeps)
				}
				if listener := c.delta.listeners.desired; len(listener) != 1 {
					t.Errorf("%d listeners, want 1", len(listener))
				}
				a.check(c.receive(secrets))
				if text = sent(snap); strings.Contains(text, secret) {
					t.Errorf("sent %q, which replaces or removes the secret", text)
				}
				signed := *snap
				signed.Leaf = &ca.Leaf{CertPEM: "leaf"}
				if text = sent(&signed); c.delta.clusters.desired[api] == nil || strings.Contains(text, "+"+secret) != (tc.envoy >= 36) {
					t.Errorf("sent %q after the CA has signed, want the export and its certificate", text)
				}
			})
		})
	}
}

// Unless the listener closes the cluster of an HTTP export, any connection that names it gets the gateway's certificate.
// Batches would delay the listener of a new export, and the removal of the cluster of a former one.
func TestMeshGatewayQueuesNoCluster(t *testing.T) {
	for name, withHTTP := range map[string]bool{"with an HTTP export": true, "after the last HTTP export": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				snap, _ := unsignedGateway(newTestAgent(t))
				snap.Leaf = &ca.Leaf{CertPEM: "leaf"}
				exports := &snap.MeshGateway.Peering.Exports
				*exports = slices.DeleteFunc(*exports, func(s proxystate.ExportedService) bool { return !withHTTP && !s.WithoutTLS })
				set, err := new(resources.Proxy).Generate(snap, 36, nil)
				if err != nil || len(set.Clusters) == 0 {
					t.Fatalf("generated %d clusters, error %v", len(set.Clusters), err)
				}
				x := connected(t)
				if err := x.setAll(set); err != nil {
					t.Fatal(err)
				}
				if queued := x.queue.remaining(); len(queued) > 0 {
					t.Errorf("queued %v, want none", queued)
				}
			})
		})
	}
}
