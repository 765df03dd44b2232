package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/goleak"

	"lictor/agent/config"
	"lictor/internal/test/kit/ready"
	"lictor/internal/test/kit/testport"
	"lictor/internal/test/kit/tier"
)

// waitTimeout limits every wait in the tests. Only a failing test reaches it.
const waitTimeout = 20 * time.Second

// testAgent is an agent on loopback whose configuration can change between loads.
type testAgent struct {
	*Agent
	t    testing.TB
	dir  string
	log  *logBuffer
	mu   sync.Mutex
	hcl  []string // guarded by mu
	http *http.Client
}

// logBuffer collects log output. It is safe for concurrent use.
type logBuffer struct {
	mu    sync.Mutex
	text  bytes.Buffer
	flush func() // waits for the lines that a busy machine has delayed; may be nil
}

func (r *logBuffer) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.Write(p)
}

func (r *logBuffer) String() string {
	if r.flush != nil {
		r.flush()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.String()
}

func freePort(t testing.TB) int { return testport.Reserve(t) }

// ports returns HCL that assigns free loopback ports.
func ports(t testing.TB) string {
	t.Helper()
	var text strings.Builder
	for _, name := range []string{"http", "dns", "serf_lan", "serf_wan", "server"} {
		fmt.Fprintf(&text, "%s = %d ", name, freePort(t))
	}
	return "ports { " + text.String() + "grpc_tls = -1 }"
}

// serverHCL returns the configuration of a single-server cluster in dir.
func serverHCL(t testing.TB, dir string) string {
	return ports(t) + fmt.Sprintf(`
		node_name = "n1" server = true bootstrap = true bind_addr = "127.0.0.1" data_dir = %q
		performance { raft_multiplier = 1 }`, dir)
}

// newTestAgent creates an agent from HCL fragments without starting it.
func newTestAgent(t testing.TB, hcl ...string) (*testAgent, error) {
	tier.Slow(t)
	s := &testAgent{t: t, log: &logBuffer{}, hcl: hcl, http: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: waitTimeout}}
	var err error
	s.Agent, err = New(Config{Output: s.log, Build: Build{Version: "1.21.4", LictorVersion: "0"}, Load: func() (*config.Loaded, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		return config.Load(config.Options{Fragments: s.hcl})
	}})
	if err == nil {
		s.log.flush = s.logs.Flush
	}
	return s, err
}

// start runs a single server with additional HCL until the test ends. It waits until the server is ready.
func start(t testing.TB, dir string, hcl ...string) *testAgent {
	t.Helper()
	s, err := newTestAgent(t, append([]string{serverHCL(t, dir)}, hcl...)...)
	if err != nil {
		t.Fatal(err)
	}
	s.dir = dir
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.http.CloseIdleConnections()
		if err := s.Stop(); err != nil {
			t.Errorf("stop: %v", err)
		}
		if t.Failed() {
			t.Logf("agent log:\n%s", s.log)
		}
	})
	ready.Wait(t, s.Handler())
	return s
}

// configure replaces all HCL fragments but the first.
func (s *testAgent) configure(hcl ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hcl = append(s.hcl[:1:1], hcl...)
}

// eventually waits for a condition.
func (s *testAgent) eventually(description string, cond func() bool) {
	s.t.Helper()
	for end := time.Now().Add(waitTimeout); !cond(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("timed out waiting until %s\n%s", description, s.log)
		}
	}
}

func (s *testAgent) url(path string) string { return "http://" + s.HTTPAddrs()[0].String() + path }

// call sends an HTTP request and returns the status and body.
func (s *testAgent) call(method, path, body string) (int, string) {
	s.t.Helper()
	request, err := http.NewRequest(method, s.url(path), strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	return s.do(request)
}

func (s *testAgent) do(request *http.Request) (int, string) {
	s.t.Helper()
	resp, err := s.http.Do(request)
	if err != nil {
		s.t.Fatalf("%s %s: %v", request.Method, request.URL, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatalf("%s %s: %v", request.Method, request.URL, err)
	}
	return resp.StatusCode, string(text)
}

func (s *testAgent) get(path string) string {
	s.t.Helper()
	_, body := s.call("GET", path, "")
	return body
}

func (s *testAgent) put(path, body string) {
	s.t.Helper()
	if status, text := s.call("PUT", path, body); status != http.StatusOK {
		s.t.Fatalf("PUT %s: %d %s", path, status, text)
	}
}

// dig sends a DNS query over UDP.
func (s *testAgent) dig(name string, kind uint16) *dns.Msg {
	s.t.Helper()
	m := new(dns.Msg).SetQuestion(name, kind)
	resp, _, err := (&dns.Client{Timeout: waitTimeout}).Exchange(m, s.DNSAddrs()[0].String())
	if err != nil {
		s.t.Fatalf("dig %s: %v", name, err)
	}
	return resp
}

// fields decodes a JSON object.
func (s *testAgent) fields(body string) map[string]any {
	s.t.Helper()
	var out map[string]any
	if err := json.Unmarshal([]byte(body), &out); err != nil {
		s.t.Fatalf("%v in %s", err, body)
	}
	return out
}

// noLeaks fails the test if goroutines that it started are still running at its end.
func noLeaks(t *testing.T) {
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, before) })
}

func read(t testing.TB, elem ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(elem...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func timeoutCtx(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}
