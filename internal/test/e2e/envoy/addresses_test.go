//go:build e2e && linux

package envoy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// An addressedMesh is a mesh in which no two of the server, the node, a service, a sidecar, a gateway and loopback share an address.
type addressedMesh struct {
	*mesh
	node, service, sidecar, gateway, external string
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

func startAddressedMesh(t *testing.T, prefix string) *addressedMesh {
	host := func(n int) string {
		address := fmt.Sprint(prefix, n)
		args := []string{"address", "replace", address, "dev", "lo"}
		if strings.Contains(address, ":") {
			args = append(args, "nodad")
		}
		proccluster.Run(t, "ip", args...)
		return address
	}
	m := &addressedMesh{node: host(2), service: host(3), sidecar: host(4), gateway: host(5), external: host(6)}
	m.mesh = startMesh(t, options{configure: func(server, client *proccluster.Agent) {
		server.Set(object{"bind_addr": host(1)})
		client.Set(object{"bind_addr": m.node})
	}})
	return m
}

// Each check here is a default check or an exposed one, so that Lictor derives the address that it dials.
func TestDistinctAddresses(t *testing.T) {
	forEach(t, map[string]string{"IPv4": "198.18.0.", "IPv6": "2001:db8:18::"}, func(t *testing.T, prefix string) {
		m := startAddressedMesh(t, prefix)
		exposed := object{"Checks": true}
		api := m.registerAt("api", m.service, object{"Proxy": object{"Expose": exposed}})
		m.launchEnvoy(m.Agent, "api-sidecar-proxy")
		rpc := m.registerAt("rpc", strings.TrimSuffix(net.JoinHostPort(m.service, ""), ":"), object{}) // some tools register IPv6 in brackets
		db := m.registerAt("db", m.service, object{"Address": m.sidecar})
		for _, id := range []string{"rpc", "db"} {
			proccluster.StartProcess(t, "the built-in proxy of "+id, m.CLI("connect", "proxy", "-sidecar-for="+id))
		}
		caller, all := &proxy{upstreams: map[string]string{}}, upstreams("api", "rpc", "db", "legacy")
		for _, u := range all {
			port := testport.Reserve(t)
			u["LocalBindPort"], caller.upstreams[u["DestinationName"].(string)] = port, loopback(port)
		}
		web := m.registerAt("web", "", object{"Proxy": object{"Upstreams": all, "Expose": exposed}})
		m.launchEnvoy(m.Agent, "web-sidecar-proxy")
		m.linkLegacy()
		ingress := m.listenForDB()
		terminating := m.registerGateway("terminating", "terminating", "-address=", m.gateway)
		edge := m.registerGateway("ingress", "ingress", "-address=", m.gateway)
		bound := m.registerGateway("mesh", "bound", "-bind-address=lan=", m.node)

		outputs := map[string]string{
			"service:api":                 "http://" + net.JoinHostPort(m.service, ""),
			"service:web":                 "http://" + net.JoinHostPort(m.node, ""),
			"service:api-sidecar-proxy:1": hostPort(m.service, api.sidecar),
			"service:rpc-sidecar-proxy:1": hostPort(m.service, rpc.sidecar),
			"service:db-sidecar-proxy:1":  hostPort(m.sidecar, db.sidecar),
			"service:web-sidecar-proxy:1": loopback(web.sidecar),
			"service:terminating":         hostPort(m.gateway, terminating),
			"service:ingress":             hostPort(m.gateway, edge),
			"service:bound":               hostPort(m.node, bound),
		}
		eventually(t, "each check passes at its address", func() error { return m.checksPass(outputs) })

		m.discovers("service", "api", m.service, api.app)
		m.discovers("service", "web", m.node, web.app)
		m.discovers("connect", "api", m.service, api.sidecar)
		m.discovers("connect", "db", m.sidecar, db.sidecar)
		m.discovers("connect", "web", m.node, web.sidecar)
		m.discovers("connect", "legacy", m.gateway, terminating)
		m.discovers("ingress", "db", m.gateway, edge)
		m.discovers("service", "bound", m.node, bound)
		must(t, m.resolves(m.Name+".node.consul.", m.node))

		awaitAllowed(t, caller.dial, httpRequests(), grpcCalls(), tcpStream())
		awaitAllowed(t, func(string) (net.Conn, error) { return caller.dial("legacy") }, httpRequests())
		awaitAllowed(t, func(string) (net.Conn, error) { return net.Dial("tcp", hostPort(m.gateway, ingress)) }, tcpStream())
		m.refusesOtherHosts("service:api")
	})
}

type ports struct{ app, sidecar int }

// registerAt registers an application that listens on loopback, with a sidecar that has the default checks.
func (m *addressedMesh) registerAt(name, address string, sidecar object) ports {
	m.t.Helper()
	protocol := cmp.Or(services()[name], "http")
	p := ports{startApplication(m.t, protocol).port, testport.Reserve(m.t)}
	service := object{"Name": name, "Address": address, "Port": p.app, "Connect": object{"SidecarService": with(sidecar, object{"Port": p.sidecar})}}
	if protocol == "http" {
		service["Check"] = object{"HTTP": "http://" + loopback(p.app) + "/health", "Interval": "1s"}
	}
	m.put("agent/service/register", service)
	return p
}

// linkLegacy puts a service behind the terminating gateway. It listens only on the address of its external node.
func (m *addressedMesh) linkLegacy() {
	m.t.Helper()
	l, err := net.Listen("tcp", hostPort(m.external, 0))
	must(m.t, err)
	server := httptest.NewUnstartedServer(new(application))
	server.Listener.Close()
	server.Listener = l
	server.Start()
	m.t.Cleanup(server.Close)
	m.put("catalog/register", object{"Node": "external", "Address": m.external, "Service": object{"Service": "legacy", "Port": l.Addr().(*net.TCPAddr).Port}})
	m.write("terminating-gateway", "terminating", object{"Services": []object{{"Name": "legacy"}}})
	m.write("service-intentions", "legacy", object{"Sources": allowed("web")})
}

// listenForDB gives the ingress gateway a listener, and returns its port.
func (m *addressedMesh) listenForDB() int {
	m.t.Helper()
	port := testport.Reserve(m.t)
	m.allow("web", "ingress")
	m.write("ingress-gateway", "ingress", object{"Listeners": []object{{"Port": port, "Protocol": "tcp", "Services": []object{{"Name": "db"}}}}})
	return port
}

// registerGateway runs "connect envoy -register" with the host in one flag, and returns the gateway's port.
func (m *addressedMesh) registerGateway(kind, name, flag, host string) int {
	m.t.Helper()
	port := testport.Reserve(m.t)
	m.launchEnvoy(m.Agent, name, "-gateway="+kind, "-register", "-service="+name, "-address="+hostPort("", port), flag+hostPort(host, port))
	return port
}

type agentCheck struct {
	Status, Output string
	ExposedPort    int
}

// checksPass requires that the checks with these IDs pass, and that their outputs contain the texts.
func (m *addressedMesh) checksPass(outputs map[string]string) error {
	var checks map[string]agentCheck
	err := m.Call("GET", "/v1/agent/checks", nil, &checks)
	for id, text := range outputs {
		if c := checks[id]; c.Status != "passing" || !strings.Contains(c.Output, text) {
			err = errors.Join(err, fmt.Errorf("check %s is %s with output %q, want passing with %q", id, c.Status, c.Output, text))
		}
	}
	return err
}

// discovers requires that HTTP and DNS find one healthy instance at an address. The kind is service, connect or ingress.
func (m *addressedMesh) discovers(kind, name, host string, port int) {
	m.t.Helper()
	eventually(m.t, "HTTP discovery finds "+kind+" "+name, func() error {
		var found []struct {
			Node    struct{ Address string }
			Service struct {
				Address string
				Port    int
			}
		}
		if err := m.Call("GET", "/v1/health/"+kind+"/"+name+"?passing", nil, &found); err != nil {
			return err
		}
		if len(found) != 1 || cmp.Or(found[0].Service.Address, found[0].Node.Address) != host || found[0].Service.Port != port {
			return fmt.Errorf("got %+v, want %s", found, hostPort(host, port))
		}
		return nil
	})
	domain := name + "." + kind + ".consul."
	eventually(m.t, "DNS finds "+domain, func() error {
		_, records, err := m.resolver().LookupSRV(m.t.Context(), "", "", domain)
		if err != nil || len(records) != 1 || int(records[0].Port) != port {
			return errors.Join(err, fmt.Errorf("got %d SRV records, want one with port %d", len(records), port))
		}
		return errors.Join(m.resolves(domain, host), m.resolves(records[0].Target, host))
	})
}

func (m *addressedMesh) resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, m.Addr("dns"))
	}}
}

func (m *addressedMesh) resolves(domain, host string) error {
	got, err := m.resolver().LookupHost(m.t.Context(), domain)
	if err == nil && !slices.Equal(got, []string{host}) {
		return fmt.Errorf("%s resolves to %v, want %s", domain, got, host)
	}
	return err
}

// refusesOtherHosts requires that the listener of an exposed check serves the node, but not the external host.
func (m *addressedMesh) refusesOtherHosts(checkID string) {
	m.t.Helper()
	var checks map[string]agentCheck
	must(m.t, m.Call("GET", "/v1/agent/checks", nil, &checks))
	for source, want := range map[string]bool{m.node: true, m.external: false} {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
		client := proccluster.NewAPI("http://"+hostPort(m.service, checks[checkID].ExposedPort), nil)
		client.HTTP.Transport = &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}
		if err := client.Call("GET", "/health", nil, nil); (err == nil) != want {
			m.t.Errorf("a request from %s for the exposed check: error %v, want served = %t", source, err, want)
		}
	}
}
