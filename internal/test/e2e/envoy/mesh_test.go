//go:build e2e && linux

package envoy

import (
	"cmp"
	"maps"
	"slices"
	"testing"
	"time"

	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/proccluster"
)

const (
	managementToken = "5f0c2c0e-6f0b-4a53-9d0f-0d6c1b1f7a11"
	shortDrain      = 2 * time.Second
)

// services has the protocol of each service that the tests call.
func services() map[string]string {
	return map[string]string{"api": "http", "rpc": "grpc", "db": "tcp"}
}

// A mesh is a datacenter with one server, and the client agent that all proxies use. Intentions deny by default, and allow
// web to call the services.
type mesh struct {
	options
	*proccluster.Agent // the client agent

	t       *testing.T
	server  *proccluster.Agent
	xds     *relay // nil without options.relay
	proxies []*envoyproc.Envoy
}

type options struct {
	drain   time.Duration // Envoy's drain time; the default is Envoy's own, which outlasts a test
	binary  string        // of the client agent; the default is this build
	acls    bool
	relay   bool  // proxies reach the agent through a relay
	primary *mesh // makes this mesh dc2, which has the config entries of its primary

	configure func(server, client *proccluster.Agent) // runs before the agents start
}

func startMesh(t *testing.T, o options) *mesh {
	config := proccluster.Config{Servers: 1, Clients: 1, Settings: object{
		"connect": object{"enabled": true}, "default_intention_policy": "deny", "primary_datacenter": "dc1"}}
	if o.acls {
		config.Token = managementToken
		config.Settings["acl"] = object{"enabled": true, "default_policy": "deny",
			"tokens": object{"initial_management": managementToken, "agent": managementToken}}
	}
	c := proccluster.New(t, config)
	m := &mesh{options: o, Agent: c.Client(0), t: t, server: c.Server(0)}
	m.Path = cmp.Or(o.binary, m.Path)
	must(t, m.ReservePorts("grpc"))
	if o.primary != nil {
		m.Set(object{"datacenter": "dc2"})
		m.server.Set(object{"datacenter": "dc2", "retry_join_wan": []string{o.primary.server.Addr("serf_wan")}, "retry_interval_wan": "300ms"})
	}
	if o.configure != nil {
		o.configure(m.server, m.Agent)
	}
	c.Start()
	if o.relay {
		m.xds = startRelay(t, m.Addr("grpc"))
	}
	if o.primary == nil {
		m.proxyDefaults(nil)
		for service, protocol := range services() {
			m.write("service-defaults", service, object{"Protocol": protocol})
		}
		m.allow("web")
	}
	eventually(t, "the CA signs certificates", func() error { return m.Call("GET", "/v1/agent/connect/ca/leaf/probe", nil, nil) })
	if o.primary != nil {
		m.awaitReplication()
	}
	return m
}

// awaitReplication waits until dc2 has the config entries that the primary has now.
func (m *mesh) awaitReplication() {
	m.t.Helper()
	marker := "marker-" + time.Now().Format("150405-000000000")
	m.primary.write("service-defaults", marker, nil)
	for _, entry := range []string{"service-defaults/" + marker, "proxy-defaults/global", "service-intentions/api"} {
		eventually(m.t, "dc2 has "+entry, func() error { return m.Call("GET", "/v1/config/"+entry, nil, nil) })
	}
}

func (m *mesh) put(path string, body any) {
	m.t.Helper()
	must(m.t, m.Call("PUT", "/v1/"+path, body, nil))
}

// write stores a config entry.
func (m *mesh) write(kind, name string, fields object) {
	m.t.Helper()
	m.put("config", with(object{"Kind": kind, "Name": name}, fields))
}

// with returns a copy of base with more fields.
func with(base, more object) object {
	all := maps.Clone(base)
	maps.Copy(all, more)
	return all
}

func (m *mesh) proxyDefaults(fields object) {
	m.t.Helper()
	m.write("proxy-defaults", "global", with(object{"Config": object{"envoy_stats_config_json": envoyproc.NoMetricTags}}, fields))
}

// allow replaces the intentions of all services, so that only these callers are allowed.
func (m *mesh) allow(callers ...string) {
	m.t.Helper()
	for _, service := range slices.Sorted(maps.Keys(services())) {
		m.write("service-intentions", service, object{"Sources": allowed(callers...)})
	}
}

// allowed returns the sources of an intention that allows the callers, and denies all others.
func allowed(callers ...string) []object {
	sources := []object{{"Name": "*", "Action": "deny"}}
	for _, caller := range callers {
		sources = append(sources, object{"Name": caller, "Action": "allow"})
	}
	return sources
}

// as returns the client agent, with another token for its requests and commands.
func (m *mesh) as(token string) *proccluster.Agent {
	a := *m.Agent
	a.API = a.WithToken(token)
	return &a
}

type token struct{ AccessorID, SecretID string }

// newToken creates a token with a service identity. Without ACLs, the token is empty.
func (m *mesh) newToken(service string) (created token) {
	m.t.Helper()
	if m.acls {
		must(m.t, m.Call("PUT", "/v1/acl/token", object{"ServiceIdentities": []object{{"ServiceName": service}}}, &created))
	}
	return created
}

// restart runs "lictor restart".
func (m *mesh) restart(a *proccluster.Agent) {
	m.t.Helper()
	_, err := a.CLI("restart", "-timeout="+proccluster.Timeout.String()).Run()
	must(m.t, err)
	must(m.t, a.WaitReady())
}

// envoyMinor returns the minor version of Envoy.
func (m *mesh) envoyMinor() int {
	m.t.Helper()
	minor, err := m.proxies[0].Minor()
	must(m.t, err)
	return minor
}
