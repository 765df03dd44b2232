//go:build e2e && linux

package meshtraffic

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/http"
	"testing"

	"lictor/internal/test/kit/meshapp"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// A mesh is an agent on which the service web calls the service api. Its options are in effect when a process starts.
type mesh struct {
	options
	*proccluster.Agent
	t *testing.T
}

type options struct {
	protocol                 string // of api
	defaultPolicy            string // deny if empty
	agent, inbound, outbound string // binaries, the current one if empty
	withoutPortCheck         bool   // the agent does not connect to the sidecars of api
}

func startMesh(t *testing.T, o options) *mesh {
	a := proccluster.NewDevAgent(t, fmt.Sprintf("default_intention_policy = %q", cmp.Or(o.defaultPolicy, "deny")))
	a.Path = cmp.Or(o.agent, a.Path)
	must(t, a.StartWithCA())
	m := &mesh{o, a, t}
	m.write(`Kind = "service-defaults", Name = "api", Protocol = %q`, o.protocol)
	return m
}

// cli runs a command of the current binary, whichever the agent runs.
func (m *mesh) cli(args ...string) {
	m.t.Helper()
	cmd := m.CLI(args...)
	cmd.Path = proccluster.Binary()
	_, err := cmd.Run()
	must(m.t, err)
}

// write stores a config entry.
func (m *mesh) write(format string, args ...any) {
	m.t.Helper()
	m.cli("config", "write", writeFile(m.t, "entry.hcl", fmt.Sprintf(format, args...)))
}

// denyAdmin holds the permissions of most tests.
const denyAdmin = `{ Action = "deny", HTTP { PathPrefix = "/admin" } }, { Action = "allow", HTTP { PathPrefix = "/" } }`

// permit replaces the intentions of api with an L7 intention for one source.
func (m *mesh) permit(source, permissions string) {
	m.t.Helper()
	m.write(`Kind = "service-intentions", Name = "api", Sources = [{ Name = %q, Permissions = [%s] }]`, source, permissions)
}

func (m *mesh) register(format string, args ...any) {
	m.t.Helper()
	m.cli("services", "register", writeFile(m.t, "service.hcl", fmt.Sprintf(format, args...)))
}

type sidecar struct {
	*proccluster.Process
	public   string // the address of the public listener
	upstream string // for web, the address at which it reaches api
}

func (m *mesh) startProxy(binary, serviceID string) *proccluster.Process {
	return proccluster.StartProcess(m.t, "the proxy of "+serviceID,
		command(cmp.Or(binary, proccluster.Binary()), "connect", "proxy", "-http-addr", m.Addr("http"), "-sidecar-for", serviceID, "-drain-timeout=1m"))
}

// startAPI adds an instance of api, whose ID is also its metadata "version". It returns once the instance is healthy.
func (m *mesh) startAPI(id string, backendPort int) sidecar {
	m.t.Helper()
	return m.startInstance("api", id, backendPort)
}

func (m *mesh) startInstance(service, id string, backendPort int) sidecar {
	m.t.Helper()
	port := testport.Reserve(m.t)
	portCheck := fmt.Sprintf(`{ tcp = %q, interval = "1s" },`, loopback(port))
	if m.withoutPortCheck {
		portCheck = ""
	}
	m.register(`service {
		name = %[5]q, id = %[1]q, address = "127.0.0.1", port = %[2]d, meta { version = %[1]q }
		connect { sidecar_service { port = %[3]d, checks = [%[4]s { alias_service = %[1]q }] } }
	}`, id, backendPort, port, portCheck, service)
	s := sidecar{Process: m.startProxy(m.inbound, id), public: loopback(port)}
	eventually(m.t, id+" is healthy", func() error {
		var instances []struct{ Service struct{ Port int } }
		err := m.Call("GET", "/v1/health/connect/"+service+"?passing", nil, &instances)
		for _, i := range instances {
			if i.Service.Port == port {
				return nil
			}
		}
		return cmp.Or(err, fmt.Errorf("the healthy ports are %v", instances))
	})
	return s
}

func (m *mesh) startWeb() sidecar {
	m.t.Helper()
	ports := testport.ReserveN(m.t, 3)
	m.register(`service {
		name = "web", address = "127.0.0.1", port = %d
		connect { sidecar_service { port = %d, proxy { upstreams = [{ destination_name = "api", local_bind_port = %d }] } } }
	}`, ports[0], ports[1], ports[2])
	s := sidecar{m.startProxy(m.outbound, "web"), loopback(ports[1]), loopback(ports[2])}
	must(m.t, s.WaitListening(s.upstream))
	return s
}

func (m *mesh) clientTLS(service string) *tls.Config {
	m.t.Helper()
	return meshapp.ClientTLS(m.t, m.API, service)
}

// expectStatus sends a GET request on a new connection.
func expectStatus(addr, path string, status int) error {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + addr + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != status {
		return fmt.Errorf("GET %s: got status %d, want %d", path, response.StatusCode, status)
	}
	return nil
}

func reachable(t *testing.T, addr string) {
	t.Helper()
	eventually(t, "a request to "+addr+" succeeds", func() error { return expectStatus(addr, "/", http.StatusOK) })
}
