//go:build e2e && linux

package envoy

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// The rules are those of internal/peering/peermesh/DESIGN.md. Rules 5 and 6 need a peer that exports too: see TestPeerImportsStayApart.
func TestPeerTrustRules(t *testing.T) {
	forEach(t, map[string]bool{"default_deny": false, "default_allow": true}, func(t *testing.T, defaultAllow bool) {
		p := startPeering(t, peerOptions{defaultAllow: defaultAllow})
		awaitAllowed(t, p.fromWest("web"), allProtocols()...)
		awaitAllowed(t, p.fromEast("web"), allProtocols()...)
		p.run("1_roots_stay_apart", checkRootsStayApart)
		p.run("2_gateway_identity", checkGatewayIdentity)
		p.run("2_exported_cluster_by_SNI", checkExportedClusterIsClosed)
		p.run("4_certificate_of_other_cluster", checkCertificateNamesPeer)
		p.run("8_only_gateway_names_caller", checkForgedHeaders)
		p.run("2_only_while_exported", checkOnlyWhileExported)
		p.run("3_local_wildcards", func(t *testing.T, p peering) { checkLocalWildcards(t, p, defaultAllow) })
		p.run("4_peers_with_one_trust_domain", checkRulesAreKeyedByPeer)
		p.run("7_other_proxies_stay_closed", checkOtherProxiesStayClosed)
	})
}

// claiming returns HTTP requests whose headers name a caller in a peer.
func claiming(peer, id string) protocol {
	return httpRequestsWith(http.Header{"X-Lictor-Peer": {peer + " " + id}, "X-Forwarded-Client-Cert": {"By=x;URI=" + id}})
}

func checkRootsStayApart(t *testing.T, p peering) {
	if roots := p.east.roots().Roots; len(roots) != 1 || roots[0].RootCert == p.west.roots().Roots[0].RootCert {
		t.Errorf("east's roots are %v", roots)
	}
	for _, id := range []string{p.west.serviceID("web"), p.east.serviceID("web"), p.east.gatewayID()} {
		requireRefused(t, "west signs "+id, p.west.sign(id).at(p.east, p.services), append(allProtocols(), claiming("west", p.west.serviceID("web")))...)
	}
	requireRefused(t, "a local service with west's server name", p.east.service("web").through(p.east, "west"), allProtocols()...)
}

func checkGatewayIdentity(t *testing.T, p peering) {
	gateway, web := p.east.sign(p.east.gatewayID()), p.west.serviceID("web")
	dial := gateway.at(p.east, p.services)
	must(t, claiming("west", web).once(dial))
	requireRefused(t, "the gateway without a header", dial, allProtocols()...)
	requireRefused(t, "the gateway with west's server name", gateway.asPeerAt(p.east, "west", p.services), allProtocols()...)
	requireRefused(t, "the gateway for an unknown peer", dial, claiming("north", web))
	requireRefused(t, "the gateway for a local service", dial, claiming("west", p.east.serviceID("web")))
	requireRefused(t, "the gateway for two callers", dial, claiming("west", web+","+web))
	other := p.east.sign(strings.Replace(p.east.gatewayID(), "dc1", "dc2", 1))
	requireRefused(t, "the gateway of another datacenter", other.at(p.east, p.services), claiming("west", web))
}

// The gateway would add its certificate to a connection that reached such a cluster.
func checkExportedClusterIsClosed(t *testing.T, p peering) {
	const connections = `^cluster\.exported~api\..*\.upstream_cx_total$`
	before := p.east.sum(p.east.gateway.Envoy, connections)
	withPrefix := func(prefix string) caller {
		return func(service string) (net.Conn, error) {
			return p.east.service("web").dial(p.east.gateway.public, prefix+p.east.internalSNI(service))
		}
	}
	must(t, httpRequests().once(withPrefix("")))
	for _, prefix := range []string{"exported~", "Exported~"} {
		requireRefused(t, prefix, withPrefix(prefix), claiming("west", p.west.serviceID("web")))
	}
	if after := p.east.sum(p.east.gateway.Envoy, connections); before == 0 || after != before {
		t.Errorf("the gateway's connections to api went from %d to %d", before, after)
	}
}

func checkCertificateNamesPeer(t *testing.T, p peering) {
	p.allowWeb(source("west", "other", "deny"))
	awaitDenied(t, p.fromWest("other"), allProtocols()...)
	other, local, remote := p.west.serviceID("other"), p.east.serviceID("web"), strings.Replace(p.west.serviceID("web"), "dc1", "dc2", 1)
	for _, uris := range [][]string{{local}, {remote}, {p.west.gatewayID()}, {other, local}, {local, other}, {other, remote}, {other, p.east.gatewayID()}} {
		id := p.west.sign(uris...)
		requireRefused(t, strings.Join(uris, " and "), id.through(p.east, "west"), allProtocols()...)
		requireRefused(t, strings.Join(uris, " and ")+" at the sidecar", id.at(p.east, p.services), allProtocols()...)
	}
	awaitAllowed(t, p.fromWest("web"), allProtocols()...)
}

// Whoever has the gateway's identity can name any caller, as checkGatewayIdentity shows. Nobody else can.
func checkForgedHeaders(t *testing.T, p peering) {
	web := p.west.serviceID("web")
	p.allowWeb(source("west", "other", "deny"), source("west", "second", "allow"), source("", "other", "deny"))
	awaitDenied(t, p.fromEast("other"), httpRequests())
	awaitAllowed(t, p.fromWest("second"), httpRequests())
	check := func() {
		t.Helper()
		requireRefused(t, "a denied service of west", p.fromWest("other"), httpRequests(), claiming("west", web))
		requireRefused(t, "a denied local service", p.fromEast("other"), claiming("west", web))
		r, err := get(p.fromWest("second"), "api", http.Header{"X-Lictor-Peer": {"west " + web}, "X-Forwarded-Client-Cert": {"URI=" + web}})
		must(t, err)
		if got := r.header.Values("Seen-X-Lictor-Peer"); len(got) != 1 || got[0] != "west "+p.west.serviceID("second") {
			t.Errorf("the application saw the callers %q", got)
		}
	}
	check()
	r, err := get(p.fromWest("second"), "api", http.Header{"X-Forwarded-Client-Cert": {"URI=" + web}})
	must(t, err)
	certs := r.header.Get("Seen-X-Forwarded-Client-Cert")
	first, second, _ := strings.Cut(certs, ",By=")
	if strings.Contains(certs, web) || !strings.Contains(first, "URI="+p.west.serviceID("second")) || !strings.Contains(second, "URI="+p.east.gatewayID()) {
		t.Errorf("the application should see the caller and then the gateway, but saw %s", certs)
	}
	for _, operation := range []string{"Set", "Add"} {
		headers := object{"x-lictor-peer": "west " + web, "x-forwarded-client-cert": "URI=" + web, "x-router": operation}
		p.east.write("service-router", "api", object{"Routes": []object{{"Destination": object{"RequestHeaders": object{operation: headers}}}}})
		awaitHeaders(t, p.fromWest("second"), "api", map[string]string{"Seen-X-Router": operation})
		check()
	}
}

func checkOnlyWhileExported(t *testing.T, p peering) {
	direct, gateway := p.west.service("web").asPeerAt(p.east, "west", p.services), p.east.sign(p.east.gatewayID()).at(p.east, p.services)
	relayed := claiming("west", p.west.serviceID("web"))
	must(t, tcpStream().once(direct))
	requireRefused(t, "an HTTP sidecar without the gateway", direct, httpRequests(), relayed)
	p.east.export([]string{"west"}, "rpc")
	awaitRefused(t, direct, tcpStream())
	awaitDenied(t, gateway, relayed)
	awaitRefused(t, p.fromWest("web"), httpRequests(), tcpStream())
	awaitAllowed(t, p.fromWest("web"), grpcCalls())
	awaitAllowed(t, p.fromEast("web"), allProtocols()...)
	p.east.exportToWest()
	awaitAllowed(t, p.fromWest("web"), allProtocols()...)
}

func checkLocalWildcards(t *testing.T, p peering, defaultAllow bool) {
	web, other := p.fromWest("web"), p.fromWest("other")
	p.east.intend(source("", "*", "deny"), source("", "marker", "allow"), source("west", "other", "allow"))
	awaitAllowed(t, other, allProtocols()...) // it was denied until now
	requireRefused(t, "a local wildcard deny", web, allProtocols()...)

	p.east.intend(source("", "*", "allow"), source("", "web", "allow"))
	awaitAllowed(t, p.fromEast("other"), allProtocols()...)
	if defaultAllow {
		awaitAllowed(t, web, allProtocols()...)
	} else {
		awaitDenied(t, other, allProtocols()...)
		requireRefused(t, "local allows", web, allProtocols()...)
	}

	p.east.intend(source("", "*", "deny"), source("west", "*", "allow"))
	awaitDenied(t, p.fromEast("web"), allProtocols()...)
	awaitAllowed(t, web, allProtocols()...)
}

// startTwin starts a cluster that has the trust domain of another, with a CA key of its own.
func startTwin(t *testing.T, of *peer) *peer {
	twin := startPeer(t, "twin", peerOptions{defaultAllow: true, clusterID: strings.TrimSuffix(of.trustDomain, ".consul")})
	if twin.trustDomain != of.trustDomain {
		t.Fatalf("the trust domains are %s and %s", twin.trustDomain, of.trustDomain)
	}
	return twin
}

func checkRulesAreKeyedByPeer(t *testing.T, p peering) {
	twin := startTwin(t, p.west)
	p.east.accept(twin)
	p.east.export([]string{"west", "twin"}, "api", "rpc", "db")
	p.allowWeb(source("twin", "web", "deny"), source("twin", "other", "allow"), source("west", "other", "deny"))
	awaitAllowed(t, twin.service("other").through(p.east, "twin"), allProtocols()...)
	awaitDenied(t, p.fromWest("other"), allProtocols()...)
	awaitAllowed(t, p.fromWest("web"), allProtocols()...)
	for _, consumer := range []string{"twin", "west"} {
		requireRefused(t, "twin's web as "+consumer, twin.service("web").through(p.east, consumer), allProtocols()...)
	}
	requireRefused(t, "west's other as twin", p.west.service("other").through(p.east, "twin"), allProtocols()...)
}

// It replaces the sidecars, so it comes last.
func checkOtherProxiesStayClosed(t *testing.T, p peering) {
	gateway, relayed := p.east.sign(p.east.gatewayID()), claiming("west", p.west.serviceID("web"))
	checkClosed := func(what string, proxies map[string]*proxy, protocols ...protocol) {
		t.Helper()
		awaitAllowed(t, p.east.service("web").at(p.east, proxies), protocols...)
		requireRefused(t, "the gateway at "+what, gateway.at(p.east, proxies), protocols...)
		requireRefused(t, "west at "+what, p.west.service("web").asPeerAt(p.east, "west", proxies), protocols...)
	}
	for service := range services() {
		p.east.put("agent/service/deregister/"+service, nil)
	}
	awaitRefused(t, p.fromWest("web"), allProtocols()...)
	for what, i := range map[string]instance{"own-listener": {ownListener: true}, "built-in": {builtIn: true}} {
		proxies := map[string]*proxy{}
		for _, i.service = range []string{"api", "db"} {
			i.id = i.service + "-" + what
			proxies[i.service] = p.east.launchSidecar(i)
		}
		checkClosed(what, proxies, httpRequests(), relayed, tcpStream())
	}
	p.east.awaitHealthy("api", 2)
	p.east.awaitHealthy("db", 2)
	requireRefused(t, "own listeners and built-in proxies", p.fromWest("web"), httpRequests(), httpRequests(), tcpStream(), tcpStream())

	terminating := p.east.startExternalServices()
	awaitAllowed(t, p.fromWest("web"), httpRequests(), grpcCalls(), webSocket())
	checkClosed("a terminating gateway", terminating, allProtocols()...)
	must(t, relayed.once(gateway.at(p.east, terminating)))
	requireRefused(t, "a denied service at a terminating gateway", p.fromWest("other"), httpRequests(), relayed)
	requireRefused(t, "TCP through a terminating gateway", p.fromWest("web"), tcpStream())
}

// East imports api from west and from twin, which share a trust domain.
func TestPeerImportsStayApart(t *testing.T) {
	t.Parallel()
	p := startPeering(t, peerOptions{defaultAllow: true})
	twin, apis := startTwin(t, p.west), map[string]*proxy{}
	p.east.accept(twin)
	for _, exporter := range []*peer{p.west, twin} {
		exporter.gateway, apis[exporter.name] = exporter.startGateway("mesh"), exporter.startSidecar(instance{service: "api"})
		exporter.export([]string{"east"}, "api")
	}
	p.east.write("service-defaults", "hop", object{"Protocol": "http"})
	p.east.write("service-resolver", "hop", object{"Redirect": object{"Service": "api", "Peer": "twin"}})
	local := with(peerUpstreams("west", "api")[0], object{"MeshGateway": object{"Mode": "local"}})
	web := caller(p.east.startSidecar(instance{service: "web", upstreams: append(upstreams("hop"), local)}).dial)
	awaitServedBy(t, web.to("hop"), httpRequests(), apis["twin"].app)

	p.run("5_older_peering_keeps_server_name", func(t *testing.T, p peering) {
		must(t, p.east.WaitLog("the older peering keeps it"))
		awaitServedBy(t, web, httpRequests(), apis["west"].app)
	})
	p.run("6_no_transit", func(t *testing.T, p peering) {
		p.east.exportToWest("hop")
		before := apis["twin"].app.served.Load()
		eventually(t, "the gateway has a route without endpoints", proccluster.True(func() bool {
			r, err := get(p.fromWest("web"), "hop", nil)
			return err == nil && r.status == http.StatusServiceUnavailable
		}))
		direct := func(string) (net.Conn, error) {
			return p.west.service("web").dial(p.east.gateway.public, twin.externalSNI("api", "east"))
		}
		requireRefused(t, "twin's server name at east's gateway", direct, httpRequests())
		if apis["twin"].app.served.Load() != before {
			t.Error("west has reached twin through east")
		}
	})
	p.run("5_invalid_gateway_is_not_applied", func(t *testing.T, p peering) { // the fixture fails a test in which Envoy rejects an update
		l := startLoad(t, p.fromWest("web"), allProtocols()...)
		for node, address := range map[string]string{"zone": "fe80::1%eth0", "space": "no host"} {
			twin.in(t).put("catalog/register", object{"Node": node, "Address": address, "Service": object{"Kind": "mesh-gateway", "Service": "mesh", "Port": 1}})
		}
		second := twin.in(t).startGatewayAs("second", nil)
		twin.in(t).put("agent/service/deregister/mesh", nil)
		eventually(t, "a call passes twin's new gateway", proccluster.True(func() bool {
			return httpRequests().once(web.to("hop")) == nil && p.east.sum(second.Envoy, `^cluster\.exported~api\..*\.upstream_rq_total$`) > 0
		}))
		l.runFor(0)
	})
}

func TestPeerOnlyOneSideOptsIn(t *testing.T) {
	t.Parallel()
	p := startPeering(t, peerOptions{defaultAllow: true})
	web := p.startWeb()
	for _, on := range []string{"east", "west"} {
		awaitAllowed(t, web.dial, allProtocols()...)
		establish(t, side{"east", p.east.API, on == "east"}, side{"west", p.west.API, on == "west"})
		for _, dial := range []caller{web.dial, p.fromWest("web")} {
			awaitRefused(t, dial, allProtocols()...)
		}
		awaitRefused(t, p.west.service("web").asPeerAt(p.east, "west", p.services), tcpStream())
		eventually(t, "west still discovers api", func() error {
			var instances []struct{}
			if err := p.west.Call("GET", "/v1/health/service/api?peer=east", nil, &instances); err != nil {
				return err
			}
			return atLeast(int64(len(instances)), 1)
		})
		must(t, p.west.WaitLog("both clusters must turn mesh traffic on"))
		p.east.accept(p.west)
	}
	awaitAllowed(t, web.dial, allProtocols()...)
}
