//go:build e2e && linux

package envoy

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"

	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/meshapp"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// An instance describes a service instance and its sidecar.
type instance struct {
	service, id string   // the default ID is the service's name
	version     string   // metadata; the default is v1
	upstreams   []object // the default LocalBindPort is a free port
	port        int      // of a program that the test runs instead of the application
	config      object   // of the proxy
	builtIn     bool     // runs the built-in proxy instead of Envoy
	ownListener bool     // sets envoy_public_listener_json
}

// A proxy is a running sidecar or gateway.
type proxy struct {
	*envoyproc.Envoy // nil for the built-in proxy

	app       *application
	token     token
	public    string            // the address of the public listener
	upstreams map[string]string // addresses by service
}

// dial is the caller of the application behind a sidecar.
func (p *proxy) dial(service string) (net.Conn, error) { return net.Dial("tcp", p.upstreams[service]) }

// startSidecar starts an application, registers it, starts its sidecar, and waits until an Envoy is ready.
func (m *mesh) startSidecar(i instance) *proxy {
	m.t.Helper()
	return m.awaitReady(m.launchSidecar(i))
}

func (m *mesh) awaitReady(p *proxy) *proxy {
	m.t.Helper()
	if p.Envoy != nil {
		must(m.t, p.WaitReady())
	}
	return p
}

func (m *mesh) launchSidecar(i instance) *proxy {
	m.t.Helper()
	id, port := cmp.Or(i.id, i.service), testport.Reserve(m.t)
	p := &proxy{app: startApplication(m.t, services()[i.service]), token: m.newToken(i.service), public: loopback(port), upstreams: map[string]string{}}
	var upstreams []object
	for _, u := range i.upstreams {
		u = with(object{"LocalBindPort": testport.Reserve(m.t)}, u)
		p.upstreams[u["DestinationName"].(string)] = loopback(u["LocalBindPort"].(int))
		upstreams = append(upstreams, u)
	}
	if i.ownListener {
		i.config = object{"envoy_public_listener_json": m.ownListener(services()[i.service], port)}
	}
	agent := m.as(p.token.SecretID)
	must(m.t, agent.Call("PUT", "/v1/agent/service/register", object{
		"Name": i.service, "ID": id, "Address": "127.0.0.1", "Port": cmp.Or(i.port, p.app.port), "Meta": object{"version": cmp.Or(i.version, "v1")},
		"Connect": object{"SidecarService": object{"Port": port, "Proxy": object{"Upstreams": upstreams, "Config": i.config},
			"Checks": []object{{"TCP": p.public, "Interval": "1s", "Timeout": "1m"}, {"AliasService": id}}}},
	}, nil))
	if i.builtIn {
		proccluster.StartProcess(m.t, "the built-in proxy of "+id, agent.CLI("connect", "proxy", "-sidecar-for="+id))
	} else {
		p.Envoy = m.launchEnvoy(agent, id+"-sidecar-proxy")
	}
	return p
}

func (m *mesh) launchEnvoy(agent *proccluster.Agent, proxyID string, flags ...string) *envoyproc.Envoy {
	m.t.Helper()
	addr := m.Addr("grpc")
	if m.xds != nil {
		addr = m.xds.addr
	}
	flags = append(flags, "-grpc-addr="+addr)
	if m.drain > 0 {
		flags = append(flags, "--", "--drain-time-s", fmt.Sprint(m.drain.Seconds()))
	}
	e := envoyproc.New(m.t, agent, proxyID, flags...)
	must(m.t, e.Start())
	m.t.Cleanup(func() { logDisturbances(m.t, e) })
	m.proxies = append(m.proxies, e)
	return e
}

// startGateway registers and starts a gateway of a kind such as "mesh", whose name is the kind.
func (m *mesh) startGateway(kind string) *proxy {
	m.t.Helper()
	port := testport.Reserve(m.t)
	m.put("agent/service/register", object{"Kind": kind + "-gateway", "Name": kind, "Address": "127.0.0.1", "Port": port})
	return m.awaitReady(&proxy{Envoy: m.launchEnvoy(m.Agent, kind, "-gateway="+kind, "-address="+loopback(port)), public: loopback(port)})
}

func upstreams(names ...string) (all []object) {
	for _, name := range names {
		all = append(all, object{"DestinationName": name})
	}
	return all
}

// startWeb starts a sidecar that has all services as upstreams.
func (m *mesh) startWeb() *proxy {
	m.t.Helper()
	return m.startSidecar(instance{service: "web", upstreams: upstreams("api", "rpc", "db")})
}

// A destination starts all services, and returns the proxy in front of each.
type destination func(*mesh) map[string]*proxy

func destinations() map[string]destination {
	return map[string]destination{
		"sidecar":             (*mesh).startServices,
		"own_listener":        func(m *mesh) map[string]*proxy { return m.startServicesLike(instance{ownListener: true}) },
		"terminating_gateway": (*mesh).startExternalServices,
	}
}

func (m *mesh) startServices() map[string]*proxy { return m.startServicesLike(instance{}) }

func (m *mesh) startServicesLike(i instance) map[string]*proxy {
	m.t.Helper()
	all := map[string]*proxy{}
	for i.service = range services() {
		all[i.service] = m.launchSidecar(i)
	}
	for _, p := range all {
		m.awaitReady(p)
	}
	return all
}

func (m *mesh) startExternalServices() map[string]*proxy {
	m.t.Helper()
	var links []object
	for service, protocol := range services() {
		m.registerExternal("external", service, startApplication(m.t, protocol).port, "passing")
		links = append(links, object{"Name": service})
	}
	m.write("terminating-gateway", "terminating", object{"Services": links})
	gateway := m.startGateway("terminating")
	return map[string]*proxy{"api": gateway, "rpc": gateway, "db": gateway}
}

func (m *mesh) registerExternal(node, service string, port int, status string) {
	m.t.Helper()
	m.put("catalog/register", object{"Node": node, "Address": "127.0.0.1", "Service": object{"Service": service, "Port": port},
		"Check": object{"Name": service, "ServiceID": service, "Status": status}})
}

// ownListener returns a public listener as an operator would write it, without TLS or intentions.
func (m *mesh) ownListener(protocol string, port int) string {
	filter := func(name, message string, config object) object {
		return object{"name": "envoy.filters." + name, "typed_config": with(config, object{"@type": "type.googleapis.com/envoy.extensions.filters." + message})}
	}
	last := filter("network.tcp_proxy", "network.tcp_proxy.v3.TcpProxy", object{"stat_prefix": "own", "cluster": "local_app"})
	if protocol != "tcp" {
		route := object{"match": object{"prefix": "/"}, "route": object{"cluster": "local_app"}}
		last = filter("network.http_connection_manager", "network.http_connection_manager.v3.HttpConnectionManager", object{
			"stat_prefix": "own", "upgrade_configs": []object{{"upgrade_type": "websocket"}},
			"route_config": object{"virtual_hosts": []object{{"name": "own", "domains": []string{"*"}, "routes": []object{route}}}},
			"http_filters": []object{filter("http.router", "http.router.v3.Router", object{})}})
	}
	text, err := json.Marshal(object{"@type": "type.googleapis.com/envoy.config.listener.v3.Listener", "name": "own",
		"address":       object{"socket_address": object{"address": "127.0.0.1", "port_value": port}},
		"filter_chains": []object{{"filters": []object{last}}}})
	must(m.t, err)
	return string(text)
}

// native returns a caller without a sidecar, which uses the current certificate of a service. Unlike a sidecar, it has no pool,
// so each of its connections is new to the destination's proxy.
func (m *mesh) native(source string, to map[string]*proxy) caller {
	m.t.Helper()
	identity := meshapp.ClientTLS(m.t, m.API, source)
	trustDomain := identity.Certificates[0].Leaf.URIs[0].Host
	return func(service string) (net.Conn, error) {
		config := identity.Clone()
		config.ServerName = service + ".default.dc1.internal." + trustDomain
		return tls.DialWithDialer(&net.Dialer{Timeout: proccluster.Timeout}, "tcp", to[service].public, config)
	}
}

// certificate returns the certificate that a service's proxy presents now.
func certificate(dial caller, service string) (*x509.Certificate, error) {
	conn, err := dial(service)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0], nil
}
