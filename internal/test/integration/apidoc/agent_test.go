package apidoc

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/internal/test/kit/ready"
	"lictor/internal/test/kit/testport"
	"lictor/internal/test/kit/tier"
)

// waitTimeout limits every wait. Only a failing test reaches it.
const waitTimeout = 20 * time.Second

// A server is an in-process agent that forms a cluster by itself.
type server struct {
	t       *testing.T
	address string // of the HTTP API
	gossip  string // address of the LAN pool
}

func startServer(t *testing.T, hcl string) *server {
	t.Helper()
	tier.Slow(t)
	ports := map[string]int{}
	hcl += fmt.Sprintf(`
		server = true bootstrap = true bind_addr = "127.0.0.1" data_dir = %q
		performance { raft_multiplier = 1 } connect { enabled = true } peering { enabled = true }
		ports {`, t.TempDir())
	for _, name := range []string{"http", "dns", "serf_lan", "serf_wan", "server", "grpc_tls"} {
		ports[name] = testport.Reserve(t)
		hcl += fmt.Sprintf(" %s = %d", name, ports[name])
	}
	load := func() (*config.Loaded, error) { return config.Load(config.Options{Fragments: []string{hcl + " }"}}) }
	a, err := agent.New(agent.Config{Output: io.Discard, Build: agent.Build{Version: "1.21.4", LictorVersion: "0"}, Load: load})
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Stop(); err != nil {
			t.Errorf("stop the agent: %v", err)
		}
	})
	s := &server{t: t, address: a.HTTPAddrs()[0].String(), gossip: fmt.Sprintf("127.0.0.1:%d", ports["serf_lan"])}
	ready.Wait(t, a.Handler())
	return s
}

type request struct {
	method, target, body, token string
}

// with returns a copy of r with more query parameters.
func (r request) with(query string) request {
	separator := "?"
	if strings.Contains(r.target, "?") {
		separator = "&"
	}
	r.target += separator + query
	return r
}

// as returns a copy of r with another token.
func (r request) as(token string) request {
	r.token = token
	return r
}

type response struct {
	status int
	header http.Header
	body   string
}

func (r response) String() string { return fmt.Sprintf("%d %.300s", r.status, r.body) }

func (s *server) httpRequest(ctx context.Context, r request) *http.Request {
	out, err := http.NewRequestWithContext(ctx, r.method, "http://"+s.address+r.target, strings.NewReader(r.body))
	if err != nil {
		s.t.Fatal(err)
	}
	out.Header.Set("X-Consul-Token", r.token)
	return out
}

// send returns the response to r. It does not read the body of an endless stream.
func (s *server) send(r request) response {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), waitTimeout)
	defer cancel()
	got, err := http.DefaultClient.Do(s.httpRequest(ctx, r))
	if err != nil {
		s.t.Fatal(err)
	}
	defer got.Body.Close()
	isStream := strings.HasPrefix(r.target, "/v1/watch") || strings.HasPrefix(r.target, "/v1/agent/monitor")
	if isStream && got.StatusCode == http.StatusOK {
		return response{status: got.StatusCode, header: got.Header}
	}
	body, err := io.ReadAll(got.Body)
	if err != nil {
		s.t.Fatalf("%s %s: %v", r.method, r.target, err)
	}
	return response{got.StatusCode, got.Header, string(body)}
}

// await repeats r until it succeeds with a body that contains text.
func (s *server) await(r request, text string) response {
	s.t.Helper()
	for end := time.Now().Add(waitTimeout); ; time.Sleep(5 * time.Millisecond) {
		got := s.send(r)
		if got.status == http.StatusOK && strings.Contains(got.body, text) {
			return got
		}
		if time.Now().After(end) {
			s.t.Fatalf("%s %s: want %q, got %v", r.method, r.target, text, got)
		}
	}
}
