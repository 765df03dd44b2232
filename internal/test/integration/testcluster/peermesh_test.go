package testcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/peering"
)

const (
	meshOn, meshOff, meshUnset = `, "Mesh": true`, `, "Mesh": false`, ""
	importedProxies            = "/v1/health/connect/web?peer=far"
)

// twoMeshes is twoClusters in which each side exports the mesh service "web", and has a mesh gateway.
func twoMeshes(t *testing.T, servers int, test func(acceptor, dialer *Cluster)) {
	t.Parallel()
	twoClusters(t, servers, func(a, b *Cluster) {
		for _, c := range []*Cluster{a, b} {
			c.registerOn("n1", "web")
			c.setSidecar(catalog.Passing)
			c.setGateway(443)
			c.atLeader("PUT", "/v1/config", `{"Kind": "exported-services", "Name": "default", "Services": [{"Name": "web", "Consumers": [{"Peer": "far"}]}]}`)
		}
		test(a, b)
	})
}

func (c *Cluster) setSidecar(status string) {
	c.Helper()
	c.atLeader("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node": "n1", "SkipNodeUpdate": true, "Check": {"Name": "up", "ServiceID": "proxy", "Status": %q},
		"Service": {"Kind": "connect-proxy", "Service": "proxy", "Port": 1, "Proxy": {"DestinationServiceName": "web"}}}`, status))
}

func (c *Cluster) setGateway(port int) {
	c.Helper()
	c.atLeader("PUT", "/v1/catalog/register",
		fmt.Sprintf(`{"Node": "edge", "Address": "192.0.2.1", "Service": {"Kind": "mesh-gateway", "Service": "gateway", "Port": %d}}`, port))
}

func (c *Cluster) meshToken(mesh string) string {
	c.Helper()
	return decodeJSON[struct{ PeeringToken string }](c, c.atLeader("POST", "/v1/peering/token", `{"PeerName": "far"`+mesh+`}`)).PeeringToken
}

func peerWith(a *Cluster, acceptor string, b *Cluster, dialer string) {
	a.Helper()
	b.atLeader("POST", "/v1/peering/establish", `{"PeerName": "far", "PeeringToken": "`+a.meshToken(acceptor)+`"`+dialer+`}`)
}

// expectMesh checks the switch of each side of an active peering. Only with both do they have each other's connect rows and virtual IPs.
func expectMesh(a *Cluster, acceptor bool, b *Cluster, dialer bool) {
	a.Helper()
	a.Sleep(30 * time.Second) // of simulated time, for a new stream and its full sync
	both := acceptor && dialer
	for c, own := range map[*Cluster]bool{a: acceptor, b: dialer} {
		c.awaitImported("n1")
		for _, n := range c.Running() {
			p, rows := decodeJSON[peering.Peering](c, n.Get("/v1/peering/far?stale")), n.Get(importedProxies+"&stale")
			if p.State != peering.Active || p.Mesh != own || p.PeerMesh != both || strings.Contains(rows, "PeerMeta") != both ||
				resolves(n, "web.virtual.far.consul.") != both {
				c.Fatalf("%s is %s with Mesh %t, PeerMesh %t and the rows %s; want Mesh %t and PeerMesh %t", n.Name, p.State, p.Mesh, p.PeerMesh, rows, own, both)
			}
		}
	}
}

func TestPeerMeshNeedsBothSwitches(t *testing.T) {
	twoMeshes(t, 1, func(a, b *Cluster) {
		peerWith(a, meshOff, b, meshOff)
		expectMesh(a, false, b, false)
		a.meshToken(meshOn)
		expectMesh(a, true, b, false)
		peerWith(a, meshUnset, b, meshOn)
		expectMesh(a, true, b, true)
		peerWith(a, meshUnset, b, meshUnset) // a new secret
		expectMesh(a, true, b, true)
		a.meshToken(meshOff)
		expectMesh(a, false, b, true)
		a.meshToken(meshOn)
		expectMesh(a, true, b, true)
		peerWith(a, meshUnset, b, meshOff)
		expectMesh(a, true, b, false)
	})
}

func TestOnlyNewPeeringsCarryMeshTrafficByDefault(t *testing.T) {
	twoMeshes(t, 1, func(a, b *Cluster) {
		peerWith(a, meshOff, b, meshOff)
		peerWith(a, meshUnset, b, meshUnset)
		expectMesh(a, false, b, false)
		for _, dialer := range []string{meshUnset, meshOff} {
			a.atLeader("DELETE", "/v1/peering/far", "")
			b.awaitPeering(peering.Terminated)
			peerWith(a, meshUnset, b, dialer)
			expectMesh(a, true, b, dialer == meshUnset)
		}
	})
}

func TestIgnoredPeerThroughMeshGatewaysIsNamed(t *testing.T) {
	twoMeshes(t, 1, func(a, b *Cluster) {
		const hint = "both clusters must turn mesh traffic on"
		a.Net.Cut(a.Leader().Addr, b.Leader().Addr)
		expectHints := func(mesh string, want bool) {
			reply := b.Leader().Request("POST", "/v1/peering/establish", `{"PeerName": "far", "PeeringToken": "`+a.meshToken(mesh)+`"`+mesh+`}`)
			if logged := strings.Contains(a.Leader().log.String(), hint); reply.OK() || strings.Contains(reply.Body, hint) != want || logged != want {
				a.Fatalf("with %q, the acceptor logged the hint: %t, and the dialer returned %s; want the hint: %t", mesh, logged, reply.Body, want)
			}
		}
		expectHints(meshOff, false)
		for _, c := range []*Cluster{a, b} {
			c.atLeader("PUT", "/v1/config", `{"Kind": "mesh", "Peering": {"PeerThroughMeshGateways": true}}`)
		}
		expectHints(meshOn, false)
		expectHints(meshOff, true)

		a.Heal()
		peerWith(a, meshOff, b, meshOff)
		b.awaitPeering(peering.Active)
		a.Net.Cut(a.Leader().Addr, b.Leader().Addr)
		b.awaitPeering(peering.Failing)
		b.Leader().awaitLog(hint)
		a.Heal()
	})
}

func TestPeerMeshEndsWithItsPeering(t *testing.T) {
	twoMeshes(t, 1, func(a, b *Cluster) {
		for _, pair := range [][2]*Cluster{{a, b}, {b, a}} {
			peerWith(a, meshOn, b, meshOn)
			expectMesh(a, true, b, true)
			pair[0].atLeader("DELETE", "/v1/peering/far", "")
			pair[1].awaitPeering(peering.Terminated)
			for _, c := range pair {
				if rows := c.atLeader("GET", importedProxies, ""); rows != "[]" || resolves(c.Leader(), "web.virtual.far.consul.") {
					c.Errorf("the rows %s or a virtual IP remain", rows)
				}
			}
			peerWith(a, meshOff, b, meshOff)
			expectMesh(a, false, b, false)
		}
	})
}

func TestPeerMeshConnectRows(t *testing.T) {
	twoMeshes(t, 1, func(a, b *Cluster) {
		peerWith(a, meshOn, b, meshOn)
		expectMesh(a, true, b, true)
		n, domain := b.Leader(), decodeJSON[struct{ TrustDomain string }](a, a.atLeader("GET", "/v1/connect/ca/roots", "")).TrustDomain
		meta := fmt.Sprintf(`"PeerMeta":{"SNI":["web.default.default.far.external.%s"],`+
			`"SpiffeID":["spiffe://%[1]s/ns/default/dc/dc1/svc/web","spiffe://%[1]s/gateway/mesh/dc/dc1"],"Protocol":"tcp"}`, domain)
		for _, want := range []string{meta, `"web-sidecar-proxy-instance-0"`, `"consul-virtual":{"Address":"240.0.0.2"`, `"wan":{"Address":"192.0.2.1"`} {
			for _, path := range []string{importedProxies, "/v1/catalog/connect/web?peer=far"} {
				if got := n.Get(path); !strings.Contains(got, want) {
					b.Errorf("%s lacks %s: %s", path, want, got)
				}
			}
		}
		b.atLeader("POST", "/v1/query", `{"Name": "q", "Service": {"Service": "web", "Peer": "far"}}`)
		if got := b.atLeader("GET", "/v1/query/q/execute?connect=true", ""); strings.Contains(got, "sidecar-proxy") {
			b.Errorf("a prepared query has connect rows of a peer: %s", got)
		}
		if got := n.Get("/v1/connect/ca/roots") + n.Get("/v1/catalog/services?peer=far"); strings.Contains(got, domain) || strings.Contains(got, "proxy") {
			b.Errorf("the peer's mesh is in other results: %s", got)
		}
		wakes := func(want string, change func()) {
			b.Helper()
			index, done := n.Request("GET", importedProxies, "").Header.Get("X-Consul-Index"), make(chan Response, 1)
			go func() { done <- n.Request("GET", importedProxies+"&index="+index, "") }()
			b.Sleep(time.Second)
			change()
			if got := <-done; !strings.Contains(got.Body, want) {
				b.Errorf("a blocking query got %+v, want %s", got, want)
			}
		}
		wakes(`"Status":"critical"`, func() { a.setSidecar(catalog.Critical) })
		wakes(`"Port":444`, func() { a.setGateway(444) })
		wakes(`"Protocol":"http"`, func() {
			a.atLeader("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`)
		})
		b.atLeader("PUT", "/v1/catalog/register", `{"Node": "n2", "Address": "192.0.2.2", "Service": {"Service": "copy", "Connect": {`+meta+`}}}`)
		if got := n.Get("/v1/catalog/node/n2"); strings.Contains(got, "PeerMeta") || !strings.Contains(got, "copy") {
			b.Errorf("a registration with PeerMeta is stored as %s", got)
		}
	})
}

func TestPeerMeshSurvivesElectionsAndRestores(t *testing.T) {
	twoMeshes(t, 3, func(a, b *Cluster) {
		peerWith(a, meshUnset, b, meshUnset)
		before := b.atLeader("GET", "/v1/snapshot", "")
		peerWith(a, meshOn, b, meshOn)
		expectMesh(a, true, b, true)
		rows := b.atLeader("GET", importedProxies, "")
		for _, c := range []*Cluster{a, b} {
			old := c.Leader()
			old.Kill()
			expectMesh(a, true, b, true)
			old.Start()
			c.WaitStable()
		}
		if got := b.atLeader("GET", importedProxies, ""); got != rows {
			b.Errorf("elections changed the rows or their indexes from %s to %s", rows, got)
		}

		saved := b.atLeader("GET", "/v1/snapshot", "")
		b.atLeader("PUT", "/v1/snapshot", before)
		if got := b.atLeader("GET", importedProxies, ""); got != "[]" {
			b.Errorf("an earlier snapshot has the rows %s", got)
		}
		a.setGateway(444)
		b.atLeader("PUT", "/v1/snapshot", saved)
		expectMesh(a, true, b, true)
		if got := b.atLeader("GET", importedProxies, ""); !strings.Contains(got, `"consul-virtual":{"Address":"240.0.0.2","Port":444}`) {
			b.Errorf("after a restore, the rows are %s", got)
		}
	})
}
