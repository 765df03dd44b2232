//go:build meshtraffic && linux

package meshtraffic

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"testing"

	"lictor/internal/test/testport"
)

func currentBinary() string { return cmp.Or(os.Getenv("LICTOR_BINARY"), root+"/bin/lictor") }

// A mesh is an agent on which the service web calls the service api. Its options are in effect when a process starts.
type mesh struct {
	options
	t    *testing.T
	addr string // the agent's HTTP API
}

type options struct {
	protocol                 string // of api
	defaultPolicy            string // deny if empty
	agent, inbound, outbound string // binaries, the current one if empty
	withoutPortCheck         bool   // the agent does not connect to the sidecars of api
}

func startMesh(t *testing.T, o options) *mesh {
	ports := testport.ReserveN(t, 3)
	m := &mesh{o, t, loopback(ports[0])}
	start(t, command(cmp.Or(o.agent, currentBinary()), "agent", "-dev", "-log-level=warn", "-hcl", fmt.Sprintf(`
		ports { http = %d, server = %d, serf_lan = %d, serf_wan = -1, dns = -1, grpc = -1, grpc_tls = -1 }
		default_intention_policy = %q`, ports[0], ports[1], ports[2], cmp.Or(o.defaultPolicy, "deny"))))
	eventually(t, "the CA signs certificates", func() error { return m.get("agent/connect/ca/leaf/web", new(any)) })
	m.write(`Kind = "service-defaults", Name = "api", Protocol = %q`, o.protocol)
	return m
}

func (m *mesh) get(path string, result any) error {
	client := http.Client{Timeout: patience}
	response, err := client.Get("http://" + m.addr + "/v1/" + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(result)
}

func (m *mesh) cli(args ...string) {
	m.t.Helper()
	cmd := command(currentBinary(), args...)
	cmd.Env = append(cmd.Env, "CONSUL_HTTP_ADDR="+m.addr)
	out, err := cmd.CombinedOutput()
	if err != nil {
		m.t.Fatalf("%s: %v: %s", cmd, err, out)
	}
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
	*process
	public   string // the address of the public listener
	upstream string // for web, the address at which it reaches api
}

func (m *mesh) startProxy(binary, serviceID string) *process {
	return start(m.t, command(cmp.Or(binary, currentBinary()), "connect", "proxy", "-http-addr", m.addr, "-sidecar-for", serviceID, "-drain-timeout=1m"))
}

// startAPI adds an instance of api, whose ID is also its metadata "version". It returns once the instance is healthy.
func (m *mesh) startAPI(id string, backendPort int) sidecar {
	m.t.Helper()
	port := testport.Reserve(m.t)
	portCheck := fmt.Sprintf(`{ tcp = %q, interval = "1s" },`, loopback(port))
	if m.withoutPortCheck {
		portCheck = ""
	}
	m.register(`service {
		name = "api", id = %[1]q, address = "127.0.0.1", port = %[2]d, meta { version = %[1]q }
		connect { sidecar_service { port = %[3]d, checks = [%[4]s { alias_service = %[1]q }] } }
	}`, id, backendPort, port, portCheck)
	s := sidecar{process: m.startProxy(m.inbound, id), public: loopback(port)}
	eventually(m.t, id+" is healthy", func() error {
		var instances []struct{ Service struct{ Port int } }
		err := m.get("health/connect/api?passing", &instances)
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
	listening(m.t, s.upstream)
	return s
}

// clientTLS returns the configuration of a client that has the current certificate of a service and trusts any server.
func (m *mesh) clientTLS(service string) *tls.Config {
	m.t.Helper()
	var leaf struct{ CertPEM, PrivateKeyPEM string }
	must(m.t, m.get("agent/connect/ca/leaf/"+service, &leaf))
	certificate, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	must(m.t, err)
	return &tls.Config{Certificates: []tls.Certificate{certificate}, InsecureSkipVerify: true}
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
