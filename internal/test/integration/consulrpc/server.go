// Package consulrpc tests a server agent over Consul's RPC protocol. Its testdata holds RPCs recorded between Consul 1.21.4
// agents, as gzipped JSON lines.
package consulrpc

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/internal/test/kit/ready"
	"lictor/internal/test/kit/testport"
	"lictor/internal/test/kit/tier"
)

// ManagementToken is the initial management token of the recordings.
const ManagementToken = "11111111-2222-3333-4444-555555555555"

// ACLs is the configuration that enables ACLs with a default policy of deny.
const ACLs = `acl { enabled = true default_policy = "deny" tokens { initial_management = "` + ManagementToken + `" agent = "` + ManagementToken + `" } }`

// A Server is an in-memory server agent named s1 in dc1, with a plaintext Client connected to it.
type Server struct {
	*Client
	Agent   *agent.Agent
	Addr    string // of the RPC port
	logPath string
}

// Start runs a server until the test ends, and waits until it has initialized the cluster. Pass ACLs to enable them.
func Start(t testing.TB, hcl ...string) *Server {
	t.Helper()
	s := launch(t, hcl...)
	ready.Wait(t, s.Agent.Handler())
	return s
}

// launch is Start without waiting.
func launch(t testing.TB, hcl ...string) *Server {
	t.Helper()
	return launchWith(t, true, hcl...)
}

// launchWith is launch with a choice of development mode, in which a server always bootstraps.
func launchWith(t testing.TB, dev bool, hcl ...string) *Server {
	t.Helper()
	s := launchAgent(t, dev, hcl...)
	s.Client = NewClient(t, Dial(t, s.Addr, 4))
	return s
}

// launchAgent starts an agent of either mode, without a Client.
func launchAgent(t testing.TB, dev bool, hcl ...string) *Server {
	t.Helper()
	tier.Slow(t)
	ports := testport.ReserveN(t, 3)
	base := fmt.Sprintf(`node_name = "s1" bind_addr = "127.0.0.1" log_level = "info"
		ports { http = -1 dns = -1 grpc = -1 grpc_tls = -1 server = %d serf_lan = %d serf_wan = %d }`, ports[0], ports[1], ports[2])
	s := &Server{Client: &Client{t: t}, Addr: fmt.Sprintf("127.0.0.1:%d", ports[0]), logPath: filepath.Join(t.TempDir(), "log")}
	log, err := os.Create(s.logPath)
	must(t, err)
	t.Cleanup(func() { log.Close() })
	s.Agent, err = agent.New(agent.Config{Output: log, Build: agent.Build{Version: "1.21.4", LictorVersion: "0"}, Load: func() (*config.Loaded, error) {
		return config.Load(config.Options{Dev: dev, Fragments: append([]string{base}, hcl...)})
	}})
	must(t, err)
	must(t, s.Agent.Start())
	t.Cleanup(func() { must(t, s.Agent.Stop()) })
	return s
}

// HTTP calls the HTTP API with the management token and returns the body. It fails the test unless the status is 200.
func (s *Server) HTTP(method, path, body string) string {
	s.t.Helper()
	status, response := s.TryHTTP(ManagementToken, method, path, body)
	if status != http.StatusOK {
		s.t.Fatalf("%s %s: %d %s", method, path, status, response)
	}
	return response
}

// TryHTTP calls the HTTP API.
func (s *Server) TryHTTP(token, method, path, body string) (status int, response string) {
	r := httptest.NewRequestWithContext(s.t.Context(), method, "http://127.0.0.1"+path, strings.NewReader(body))
	r.Header.Set("X-Consul-Token", token)
	w := httptest.NewRecorder()
	s.Agent.Handler().ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// Log returns the agent's log so far.
func (s *Server) Log() string {
	text, err := os.ReadFile(s.logPath)
	must(s.t, err)
	return string(text)
}

const timeout = time.Minute

// Eventually waits for a condition.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(timeout); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
