package proxystate

import (
	"context"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/topology"
	"lictor/internal/peering/peermesh"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// A failingCA answers every request for a certificate with an error, which the cluster's mutex guards.
type failingCA struct {
	*cluster
	err error
}

func (f *failingCA) Call(_ context.Context, _ rpc.Header, method string, _, _ any) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if method == ca.SignCSRMethod.Name {
		return f.err
	}
	return nil
}

func TestOnlyDenialOfGatewayCertificateClosesHTTPExports(t *testing.T) {
	inCluster(t, func(c *cluster) {
		signer := &failingCA{c, rpc.Errorf(rpc.Internal, "Vault is sealed")}
		c.manager.Caller = signer
		view.Handle(c.manager.Views, topology.MeshServicesQuery, topology.Service{Datacenter: "dc1"}.MeshServices)
		view.Handle(c.manager.Views, peermesh.ExportsQuery.Query, peermesh.Exports)
		view.Handle(c.manager.Views, peermesh.ImportsQuery.Query, peermesh.Imports)
		c.callWest()
		c.put(`{"Kind": "service-defaults", "Name": "db", "Protocol": "http"}`)
		c.put(`{"Kind": "exported-services", "Name": "default", "Services": [{"Name": "db", "Consumers": [{"Peer": "west"}]}]}`)
		c.update(func() { c.tokens["gateway"] = webIdentity + `mesh = "write"` })
		c.register(&catalog.Instance{Kind: catalog.MeshGatewayKind, Service: "web", Port: 8443}, "gateway")
		expect := func(p *proxy, when string, want int) {
			c.Helper()
			snap := p.settledSnapshot(when)
			if got := len(snap.MeshGateway.Peering.Exports); got != want || (snap.Leaf != nil) != (want > 0) {
				c.Errorf("%s: %d exports and the certificate %v, want %d exports", when, got, snap.Leaf, want)
			}
		}
		p := c.connect(Identity{Token: "gateway"})
		expect(p, "while the CA cannot sign", 1)
		expect(c.connect(Identity{Token: "old"}), "without mesh:write", 0)
		for _, err := range []error{rpc.Errorf(rpc.PermissionDenied, "Permission denied"), rpc.Errorf(rpc.Internal, "Vault is sealed")} {
			c.update(func() { signer.err = err })
			time.Sleep(3 * maxBackoff)
			expect(p, "after "+err.Error(), 0)
		}
	})
}
