//go:build e2e && linux

package envoy

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"lictor/internal/test/kit/testport"
)

// startFederation returns dc1 and dc2, whose proxies use their local mesh gateway. It starts no gateway.
func startFederation(t *testing.T) (dc1, dc2 *mesh) {
	dc1 = startMesh(t, options{})
	dc1.proxyDefaults(object{"MeshGateway": object{"Mode": "local"}})
	return dc1, startMesh(t, options{primary: dc1})
}

func remoteUpstreams(names ...string) []object {
	all := upstreams(names...)
	for _, u := range all {
		u["Datacenter"] = "dc2"
	}
	return all
}

func TestMeshGateways(t *testing.T) {
	forEach(t, map[string]bool{"envoy": false, "built-in_proxy": true}, func(t *testing.T, builtIn bool) {
		dc1, dc2 := startFederation(t)
		gateways := []*proxy{dc1.startGateway("mesh"), dc2.startGateway("mesh")}
		dc2.startServices()
		web := dc1.startSidecar(instance{service: "web", upstreams: remoteUpstreams("api", "rpc", "db"), builtIn: builtIn})
		startLoad(t, web.dial, allProtocols()...).runFor(10 * pause)
		for _, g := range gateways {
			if dc1.sum(g.Envoy, `^cluster\..*\.internal\..*\.upstream_cx_total$`) == 0 {
				t.Error("the traffic bypassed a mesh gateway")
			}
		}
	})
}

// Envoy lowercases the SNI by which a mesh gateway chooses the cluster.
func TestCapitalNameCrossesMeshGateways(t *testing.T) {
	t.Parallel()
	dc1, dc2 := startFederation(t)
	dc1.write("service-intentions", "Shop", object{"Sources": allowed("web")})
	dc1.startGateway("mesh")
	dc2.startGateway("mesh")
	dc2.startSidecar(instance{service: "Shop"})
	web := dc1.startSidecar(instance{service: "web", upstreams: remoteUpstreams("Shop")})
	awaitAllowed(t, func(string) (net.Conn, error) { return web.dial("Shop") }, httpRequests())
}

// The last known health of the lost instances stays passing.
func TestLostDatacenterFailsOver(t *testing.T) {
	t.Parallel()
	dc1, dc2 := startFederation(t)
	dc1.write("service-resolver", "api", object{"Failover": object{"*": object{"Targets": []object{{"Datacenter": "dc1"}}}}})
	dc1.startGateway("mesh")
	gateway := dc2.startGateway("mesh")
	local, remote := dc1.startSidecar(instance{service: "api"}), dc2.startSidecar(instance{service: "api"})
	web := dc1.startSidecar(instance{service: "web", upstreams: remoteUpstreams("api")})
	reaches := func(p *proxy) func() error {
		return func() error {
			before := p.app.served.Load()
			return errors.Join(httpRequests().once(web.dial), atLeast(p.app.served.Load(), before+1))
		}
	}
	eventually(t, "dc2 serves a request", reaches(remote))
	dc2.server.Kill()
	dc2.Kill()
	gateway.Kill()
	eventually(t, "dc1 serves a request", reaches(local))
}

// The default mode is local, but only dc2 has a mesh gateway.
func TestGatewayUsesModeOfService(t *testing.T) {
	forEach(t, map[string]func(m *mesh, port int){
		"ingress": func(m *mesh, port int) {
			m.write("ingress-gateway", "ingress", object{"Listeners": []object{{"Port": port, "Protocol": "tcp", "Services": []object{{"Name": "db"}}}}})
			m.startGateway("ingress")
		},
		"api": func(m *mesh, port int) {
			m.write("api-gateway", "api", object{"Listeners": []object{{"Name": "tcp", "Port": port, "Protocol": "tcp"}}})
			m.write("tcp-route", "db", object{"Parents": []object{{"Kind": "api-gateway", "Name": "api"}}, "Services": []object{{"Name": "db"}}})
			m.startGateway("api")
		},
	}, func(t *testing.T, start func(*mesh, int)) {
		dc1, dc2 := startFederation(t)
		dc1.allow("ingress", "api")
		dc1.write("service-defaults", "db", object{"MeshGateway": object{"Mode": "remote"}})
		dc1.write("service-resolver", "db", object{"Redirect": object{"Datacenter": "dc2"}})
		dc2.startGateway("mesh")
		dc2.startSidecar(instance{service: "db"})
		port := testport.Reserve(t)
		start(dc1, port)
		awaitAllowed(t, func(string) (net.Conn, error) { return net.Dial("tcp", loopback(port)) }, tcpStream())
	})
}

func (m *mesh) link(service object) *proxy {
	m.t.Helper()
	m.write("terminating-gateway", "terminating", object{"Services": []object{service}})
	return m.startGateway("terminating")
}

func TestTerminatingGatewayPrefersHealthyInstances(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{})
	healthy, critical := startApplication(t, "http"), []*application{startApplication(t, "http"), startApplication(t, "http")}
	m.registerExternal("a", "api", healthy.port, "passing")
	m.registerExternal("b", "api", critical[0].port, "critical")
	m.registerExternal("c", "api", critical[1].port, "critical")
	gateway := m.link(object{"Name": "api"})
	l := startLoad(t, m.native("web", map[string]*proxy{"api": gateway}), httpRequests())
	l.runFor(15 * pause)
	if n := critical[0].served.Load() + critical[1].served.Load(); n > 0 {
		t.Errorf("critical instances got %d requests beside a healthy one", n)
	}
	m.registerExternal("a", "api", healthy.port, "critical")
	critical[0].serves(t) // all checks may be stale, so the gateway still tries them
}

func TestTerminatingGatewayReachesTLS13Server(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(new(application))
	server.TLS = &tls.Config{MinVersion: tls.VersionTLS13}
	server.StartTLS()
	t.Cleanup(server.Close)
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	m := startMesh(t, options{})
	m.registerExternal("a", "api", server.Listener.Addr().(*net.TCPAddr).Port, "passing")
	gateway := m.link(object{"Name": "api", "CAFile": caFile, "SNI": server.Certificate().DNSNames[0]})
	awaitAllowed(t, m.native("web", map[string]*proxy{"api": gateway}), httpRequests())
}
