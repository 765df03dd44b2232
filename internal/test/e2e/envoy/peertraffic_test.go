//go:build e2e && linux

package envoy

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"testing"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

func TestPeerCallsAndDenies(t *testing.T) {
	t.Parallel()
	p := startPeering(t, peerOptions{})
	web := p.startWeb()
	open := connectAll(t, web.dial, streams()...)
	awaitAllowed(t, web.dial, perRequest()...)
	p.east.intend(source("", "web", "allow"))
	awaitDenied(t, web.dial, allProtocols()...)
	awaitEnd(t, open...)
}

func (m *mesh) requireCounted(p *proxy, names ...string) {
	m.t.Helper()
	for _, name := range names {
		if m.sum(p.Envoy, "^"+regexp.QuoteMeta(name)+"$") == 0 {
			m.t.Errorf("%s has not counted %s", p.Name, name)
		}
	}
}

func TestPeerCallers(t *testing.T) {
	t.Parallel()
	p := startPeering(t, peerOptions{})
	p.west.gateway = p.west.startGateway("mesh")
	p.run("names_of_Consul", checkConsulNames)
	p.run("two_upstreams_to_one_service", checkUpstreamsDiffer)
	p.run("capital_name", checkCapitalName)
	p.run("redirect_split_and_failover", checkChainsToPeer)
	p.run("ingress_obeys_mode", checkIngressToPeer)
	p.run("transparent_proxy", checkTransparentProxy)
}

func checkConsulNames(t *testing.T, p peering) {
	all := peerUpstreams("east", "api", "rpc", "db")
	for _, u := range all {
		u["MeshGateway"] = object{"Mode": "local"}
	}
	web := p.west.startSidecar(instance{service: "web", upstreams: all})
	awaitAllowed(t, web.dial, allProtocols()...)
	p.west.requireCounted(web, "cluster.api.default.east.external."+p.east.trustDomain+".upstream_rq_total",
		"http.upstream_peered.api.default.east.downstream_rq_total", "tcp.upstream_peered.db.default.east.downstream_cx_total")
	p.west.requireCounted(p.west.gateway, "cluster."+p.east.externalSNI("api", "west")+".upstream_cx_total", "tcp.mesh_gateway_local.default.downstream_cx_total")
	p.east.requireCounted(p.east.gateway, "cluster.exported~"+p.east.internalSNI("api")+".upstream_rq_total",
		"http.mesh_gateway_local_peered.api.default.default.dc1.downstream_rq_total", "tcp.mesh_gateway_local_peered.db.default.default.dc1.downstream_cx_total")
	var listeners string
	must(t, web.Call("GET", "/listeners", nil, &listeners))
	must(t, proccluster.Contains(func() string { return listeners }, "api?peer=east:"+web.upstreams["api"])())
}

func toEast(service string) object { return object{"Service": service, "Peer": "east"} }

func failover(targets ...object) object {
	return object{"Failover": object{"*": object{"Targets": targets}}}
}

// The redirect has no protocol and the mode remote, and the other upstream has gRPC and the mode local.
func checkUpstreamsDiffer(t *testing.T, p peering) {
	p.west.write("service-resolver", "raw", object{"Redirect": toEast("rpc")})
	local := with(peerUpstreams("east", "rpc")[0], object{"MeshGateway": object{"Mode": "local"}})
	web := caller(p.west.startSidecar(instance{service: "web", upstreams: append(upstreams("raw"), local)}).dial)
	awaitAllowed(t, web.to("raw"), grpcCalls())
	p.west.awaitIncrease(p.west.gateway.Envoy, func() { awaitAllowed(t, web, grpcCalls()) }, `^cluster\.rpc\..*\.external\..*\.upstream_cx_total$`)
}

// Envoy lowercases the SNI by which both gateways route.
func checkCapitalName(t *testing.T, p peering) {
	p.east.admit("Shop")
	p.east.exportToWest("Shop")
	p.east.launchSidecar(instance{service: "Shop"})
	local := with(peerUpstreams("east", "Shop")[0], object{"MeshGateway": object{"Mode": "local"}})
	awaitAllowed(t, caller(p.west.startSidecar(instance{service: "web", upstreams: []object{local}}).dial).to("Shop"), httpRequests())
}

func checkChainsToPeer(t *testing.T, p peering) {
	p.west.allow("web")
	for service, protocol := range services() {
		p.west.write("service-defaults", "east-"+service, object{"Protocol": protocol})
		p.west.write("service-resolver", "east-"+service, object{"Redirect": toEast(service)})
		p.west.write("service-resolver", service, failover(toEast(service)))
	}
	p.west.write("service-defaults", "split", object{"Protocol": "http"})
	p.west.write("service-splitter", "split", object{"Splits": []object{{"Weight": 50, "Service": "api"}, {"Weight": 50, "Service": "east-api"}}})
	local := p.west.startSidecar(instance{service: "api"})
	web := caller(p.west.startSidecar(instance{service: "web", upstreams: upstreams("api", "rpc", "db", "east-api", "east-rpc", "east-db", "split")}).dial)
	awaitAllowed(t, func(service string) (net.Conn, error) { return web("east-" + service) }, allProtocols()...)
	awaitServedBy(t, web, httpRequests(), local.app)
	awaitServedBy(t, web.to("split"), httpRequests(), local.app)
	awaitServedBy(t, web.to("split"), httpRequests(), p.services["api"].app)
	p.west.put("agent/service/deregister/api", nil)
	awaitServedBy(t, web, httpRequests(), p.services["api"].app)
	awaitAllowed(t, web, allProtocols()...)

	t.Log("east's instances are critical, so the next target serves")
	p.west.write("service-defaults", "spare", object{"Protocol": "http"})
	p.west.write("service-intentions", "spare", object{"Sources": allowed("web")})
	p.west.write("service-resolver", "api", failover(toEast("api"), object{"Service": "spare"}))
	spare := p.west.startSidecar(instance{service: "spare"})
	p.east.put("agent/service/maintenance/api?enable=true", nil)
	awaitServedBy(t, web, httpRequests(), spare.app)
	for range 20 {
		must(t, httpRequests().once(web))
	}
	p.east.put("agent/service/maintenance/api?enable=false", nil)
	awaitServedBy(t, web, httpRequests(), p.services["api"].app)
}

func checkIngressToPeer(t *testing.T, p peering) {
	p.allowWeb(source("west", "ingress", "allow"))
	p.west.proxyDefaults(object{"MeshGateway": object{"Mode": "local"}})
	ports := map[string]int{}
	var listeners []object
	for service, protocol := range map[string]string{"api": "http", "db": "tcp"} {
		p.west.write("service-defaults", "east-"+service, object{"Protocol": protocol})
		p.west.write("service-resolver", "east-"+service, object{"Redirect": toEast(service)})
		target := object{"Name": "east-" + service}
		if ports[service] = testport.Reserve(t); protocol == "http" {
			target["Hosts"] = []string{"api.example"}
		}
		listeners = append(listeners, object{"Port": ports[service], "Protocol": protocol, "Services": []object{target}})
	}
	p.west.write("ingress-gateway", "ingress", object{"Listeners": listeners})
	p.west.startGateway("ingress")
	p.west.awaitIncrease(p.west.gateway.Envoy, func() {
		awaitAllowed(t, func(service string) (net.Conn, error) { return net.Dial("tcp", loopback(ports[service])) }, httpRequests(), tcpStream())
	}, `^cluster\.api\..*\.external\..*\.upstream_cx_total$`, `^cluster\.db\..*\.external\..*\.upstream_cx_total$`)
}

// redirect sends the connections for an address to a port, as the rules of a transparent proxy do.
func redirect(t *testing.T, host string, port, to int) caller {
	t.Helper()
	proccluster.Run(t, "ip", "route", "replace", host+"/32", "dev", "lo", "src", "127.0.0.1")
	proccluster.Run(t, "iptables", "-w", "-t", "nat", "-A", "OUTPUT", "-p", "tcp", "-d", host, "--dport", fmt.Sprint(port),
		"-j", "REDIRECT", "--to-ports", fmt.Sprint(to))
	return plaintext(net.JoinHostPort(host, fmt.Sprint(port)))
}

func (m *mesh) resolve(name string) (address string) {
	m.t.Helper()
	eventually(m.t, name+" has an address", func() error {
		reply, err := dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), m.Addr("dns"))
		if err != nil || len(reply.Answer) == 0 {
			return errors.Join(err, errors.New("no answer"))
		}
		address = reply.Answer[0].(*dns.A).A.String()
		return nil
	})
	return address
}

func transparent(outboundPort int) object {
	return object{"Mode": "transparent", "TransparentProxy": object{"OutboundListenerPort": outboundPort}}
}

func checkTransparentProxy(t *testing.T, p peering) {
	outbound := testport.Reserve(t)
	p.west.allow("web")
	p.west.write("service-defaults", "web", transparent(outbound))
	p.west.write("service-resolver", "db", failover(toEast("db")))
	p.west.registerExternal("down", "db", 1, "critical") // an implicit upstream needs an instance
	p.west.startSidecar(instance{service: "web"})
	byName := func(name string) caller { return redirect(t, p.west.resolve(name), testport.Reserve(t), outbound) }
	for _, protocol := range allProtocols() {
		awaitAllowed(t, byName(protocol.service+".virtual.east.consul."), protocol)
	}
	awaitServedBy(t, byName("db.virtual.consul."), tcpStream(), p.services["db"].app)
}

func TestPeerDestinations(t *testing.T) {
	t.Parallel()
	p := startPeering(t, peerOptions{})
	web := caller(p.startWeb().dial)
	awaitAllowed(t, web, allProtocols()...)
	for _, c := range []struct {
		name string
		test func(*testing.T, peering, caller)
	}{
		{"new_intention_reaches_pooled_connections", checkNewIntention},
		{"permissions", checkPeerPermissions},
		{"sanitized_client_certificate", checkSanitizedClientCert},
		{"ext-authz", checkPeerExtAuthz},
		{"routers_and_resolvers", checkExportedChains},
		{"permissive_port", checkPermissivePort},
	} {
		p.run(c.name, func(t *testing.T, p peering) { c.test(t, p, web) })
	}
}

func checkNewIntention(t *testing.T, p peering, _ caller) {
	const changes = `^listener_manager\.listener_modified$`
	other := p.fromWest("other")
	awaitDenied(t, other, perRequest()...)
	before := p.east.sum(p.services["api"].Envoy, changes)
	p.allowWeb(source("west", "other", "allow"))
	awaitAllowed(t, other, allProtocols()...)
	if p.east.sum(p.services["api"].Envoy, changes) != before {
		t.Error("a new allow has changed the listener, so the gateway's connections drain")
	}
}

func checkPeerPermissions(t *testing.T, p peering, web caller) {
	permissions := []object{{"Action": "deny", "HTTP": object{"Header": []object{{"Name": "x-admin", "Present": true}}}},
		{"Action": "allow", "HTTP": object{"PathPrefix": "/"}}}
	p.east.write("service-intentions", "api", object{"Sources": []object{{"Peer": "west", "Name": "web", "Permissions": permissions}}})
	awaitDenied(t, web, httpRequestsWith(http.Header{"X-Admin": {"1"}}))
	awaitAllowed(t, web, httpRequests())
	p.allowWeb()
}

func checkSanitizedClientCert(t *testing.T, p peering, web caller) {
	p.east.write("mesh", "mesh", object{"HTTP": object{"SanitizeXForwardedClientCert": true}})
	awaitHeaders(t, web, "api", map[string]string{"Seen-X-Forwarded-Client-Cert": "", "Seen-X-Lictor-Peer": "west " + p.west.serviceID("web")})
	awaitDenied(t, p.fromWest("other"), httpRequests())
}

// The filter that InsertOptions names has a suffix in a peer's filter chain.
func checkPeerExtAuthz(t *testing.T, p peering, web caller) {
	a := startAuthorizer(t, "grpc", testport.Reserve(t))
	p.east.extend("db", a.inserted("AfterLastMatch", "envoy.filters.network.rbac"))
	for _, dial := range []caller{web, p.fromEast("web")} {
		a.allows.Store(false)
		awaitDenied(t, dial, tcpStream())
		a.allows.Store(true)
		awaitAllowed(t, dial, tcpStream())
	}
	before := a.calls.Load()
	requireRefused(t, "a denied service of west", p.fromWest("other"), tcpStream())
	if n := a.calls.Load() - before; before == 0 || n > 0 {
		t.Errorf("the authorizer got %d calls for allowed callers, and %d for a denied one", before, n)
	}
	p.east.extend("db")
}

func checkExportedChains(t *testing.T, p peering, web caller) {
	p.east.admit("hidden")
	hidden, v2 := p.east.launchSidecar(instance{service: "hidden"}), p.east.launchSidecar(instance{service: "api", id: "api-v2", version: "v2"})
	p.east.write("service-resolver", "api", object{"DefaultSubset": "v2", "Subsets": object{"v2": object{"Filter": "Service.Meta.version == v2"}},
		"Failover": object{"*": object{"Targets": []object{{"Service": "hidden"}}}}})
	p.east.write("service-router", "api", object{"Routes": []object{
		{"Match": object{"HTTP": object{"Header": []object{{"Name": "x-hidden", "Present": true}}}}, "Destination": object{"Service": "hidden"}}}})
	awaitServedBy(t, web, httpRequestsWith(http.Header{"X-Hidden": {"1"}}), hidden.app)
	awaitServedBy(t, web, httpRequests(), v2.app)
	requireRefused(t, "a service that is not exported", p.fromWest("web").to("hidden"), httpRequests())
	p.east.put("agent/service/deregister/api-v2", nil)
	awaitServedBy(t, web, httpRequests(), hidden.app)

	t.Log("TCP follows a redirect and a failover to a service with another identity")
	p.east.write("service-intentions", "replica", object{"Sources": []object{source("west", "web", "allow")}})
	replica := startApplication(t, "tcp")
	p.east.launchSidecar(instance{service: "replica", port: replica.port})
	p.east.write("service-resolver", "db", object{"Redirect": object{"Service": "replica"}})
	awaitServedBy(t, web, tcpStream(), replica)
	p.east.write("service-resolver", "db", failover(object{"Service": "replica"}))
	awaitServedBy(t, web, tcpStream(), p.services["db"].app)
	p.east.put("agent/service/deregister/db", nil)
	awaitServedBy(t, web, tcpStream(), replica)
}

const greeting = "220 ready\n"

// startGreeter starts a TCP server that speaks first, and then echoes.
func startGreeter(t *testing.T) (port int) {
	a := new(application)
	l := a.listen(t)
	go func() { // returns when the test ends
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() { // returns when the proxy exits
				defer conn.Close()
				io.WriteString(conn, greeting)
				io.Copy(conn, conn)
			}()
		}
	}()
	return a.port
}

// A TLS inspector would wait for the client's first bytes.
func checkPermissivePort(t *testing.T, p peering, _ caller) {
	p.east.write("mesh", "mesh", object{"AllowEnablingPermissiveMutualTLS": true})
	p.east.write("service-defaults", "mail", with(transparent(testport.Reserve(t)), object{"MutualTLSMode": "permissive"}))
	p.east.write("service-intentions", "mail", object{"Sources": []object{source("west", "web", "allow")}})
	p.east.exportToWest("mail")
	port := startGreeter(t)
	public, err := net.ResolveTCPAddr("tcp", p.east.startSidecar(instance{service: "mail", port: port}).public)
	must(t, err)
	greeted := protocol{"TCP after a greeting", "mail", func(conn net.Conn) (echo, func(), error) {
		_, err := io.ReadFull(conn, make([]byte, len(greeting)))
		return echoOver(conn), nil, err
	}}
	awaitAllowed(t, p.fromWest("web"), greeted)
	must(t, greeted.once(redirect(t, "192.0.2.25", port, public.Port)))
	requireRefused(t, "a denied service of west", p.fromWest("other"), greeted)
}
