package proxystate

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/pki"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/topology"
	"lictor/internal/peering/peermesh"
	"lictor/internal/rpc"
	"lictor/internal/test/kit/testca"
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

// A skewedCA signs with a clock that is ahead, and fails every other request.
type skewedCA struct {
	*ca.Signer
	ahead, calls atomic.Int64
}

func (s *skewedCA) Call(ctx context.Context, _ rpc.Header, _ string, args, reply any) error {
	if s.calls.Add(1)%2 == 0 {
		return rpc.Errorf(rpc.NoLeader, "No cluster leader")
	}
	signed, err := s.SignCSR(ctx, acl.AllowAll(), args.(*ca.CSRRequest))
	if err == nil {
		signed.Chain, err = testca.Shift(s.Log, signed.Chain, time.Duration(s.ahead.Load()))
	}
	*reply.(**ca.Certificate) = signed
	return err
}

func TestGatewayCertificateWithWrongClock(t *testing.T) {
	inCluster(t, func(c *cluster) {
		signer := &skewedCA{Signer: ca.NewSigner(&ca.Service{Log: c.catalog.Log, Enabled: true}, false, "dc1")}
		signer.ahead.Store(int64(9 * time.Hour))
		c.manager.Caller = signer
		base := &ca.Leaf{ServiceURI: ca.MeshGatewayID(ca.TrustDomainOf(signer.Log.DB().Read()), "dc1").String()}
		s := &source{}
		go c.manager.runSource(c.Context(), sourceKey{}, s, c.manager.namedLeafFeed(rpc.Header{}, base, nil))
		expect := func(after time.Duration, valid bool, when string) {
			c.Helper()
			time.Sleep(after)
			leaf, _ := s.get()
			cert, err := pki.ParseCertificate(leaf.(*ca.Leaf).CertPEM)
			c.check(err)
			if now := time.Now(); (now.After(cert.NotBefore) && now.Before(cert.NotAfter)) != valid {
				c.Fatalf("%s, at %s, the certificate is valid from %s to %s", when, now, cert.NotBefore, cert.NotAfter)
			}
		}
		expect(time.Second, false, "at first")
		signer.ahead.Store(0)
		expect(2*time.Minute, true, "after the correction")
		signer.ahead.Store(int64(-120 * time.Hour))
		expect(71*time.Hour, true, "while the leader's clock is behind")
	})
}
