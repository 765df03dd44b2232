package catalogsync

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
	"lictor/internal/test/kit/tier"
)

const rootToken = "5f2c7a9e-6d0b-4f0e-9a51-3c8b1d7e2a40"

// agentBinary returns the path of the agent: that in LICTOR, which make sets, or one that it builds on first use.
var agentBinary func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "catalogsync")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	agentBinary = sync.OnceValues(func() (string, error) {
		if os.Getenv("LICTOR") != "" {
			return proccluster.Binary(), nil
		}
		path := filepath.Join(dir, "lictor")
		build := exec.Command("go", "build", "-C", "../../..", "-tags=disable_pgv,grpcnotrace", "-ldflags=-s -w", "-o", path, "./cmd/lictor")
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		out, err := build.CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("build the agent: %w: %s", err, out)
		}
		return path, nil
	})
	m.Run()
}

// A world is a real agent with ACLs, and a fake Kubernetes cluster.
type world struct {
	testing.TB
	kube      *fakeKube
	address   string
	admin     *apiclient.Client
	tokenFile string
}

func newWorld(t testing.TB) *world {
	tier.Slow(t)
	binary, err := agentBinary()
	must(t, err)
	w := &world{TB: t, kube: newFakeKube(t, "east"), tokenFile: filepath.Join(t.TempDir(), "token")}
	agent := proccluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap": true, "session_ttl_min": "1s"})
	agent.Path, agent.Token = binary, rootToken
	agent.HCL = fmt.Sprintf(`acl { enabled = true, default_policy = "deny", tokens { initial_management = %q } }`, rootToken)
	must(t, agent.Start())
	w.address = agent.Addr("http")
	w.admin, err = apiclient.New(apiclient.Config{Address: w.address, Token: rootToken})
	must(t, err)
	must(t, agent.WaitReady())
	w.grant("")
	return w
}

// grant writes a new token to the token file and returns its accessor. It has the documented policy, and the given rules.
func (w *world) grant(rules string) string {
	var policy struct{ ID string }
	var token struct{ AccessorID, SecretID string }
	w.call("/v1/acl/policy", &policy, `{"Name": "p%d", "Rules": %q}`, time.Now().UnixNano(), `node "k8s-sync" { policy = "write" }
		session "k8s-sync" { policy = "write" }
		key_prefix "lictor-k8s/sync/k8s-sync/" { policy = "write" }
		service_prefix "" { policy = "write" }
		`+rules)
	w.call("/v1/acl/token", &token, `{"Policies": [{"ID": %q}]}`, policy.ID)
	must(w, os.WriteFile(w.tokenFile+".new", []byte(token.SecretID+"\n"), 0o600))
	must(w, os.Rename(w.tokenFile+".new", w.tokenFile))
	return token.AccessorID
}

// call sends a PUT request as the administrator.
func (w *world) call(path string, out any, format string, args ...any) {
	w.Helper()
	body := strings.NewReader(fmt.Sprintf(format, args...))
	must(w, w.admin.Call(w.Context(), apiclient.Request{Method: http.MethodPut, Path: path, Body: body}, out))
}

// instances lists a service as "ADDRESS STATUS", with the worst status of its checks and those of the node.
func (w *world) instances(service string) string {
	var entries []struct {
		Service instance
		Checks  []check
	}
	must(w, w.admin.Get(w.Context(), "/v1/health/service/"+service, nil, &entries))
	var out []string
	for _, e := range entries {
		status := passing
		if slices.ContainsFunc(e.Checks, func(c check) bool { return c.Status != passing }) {
			status = critical
		}
		out = append(out, strings.TrimSpace(e.Service.Address+" "+status))
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// poll returns false if the condition does not become true in time. It gives up before a periodic read could hide a missed change.
func poll(condition func() bool) bool {
	return proccluster.Poll(rereadInterval/2, proccluster.Every(20*time.Millisecond, proccluster.True(condition))) == nil
}

func (w *world) eventually(what string, condition func() bool) {
	w.Helper()
	if !poll(condition) {
		w.Fatalf("timed out waiting for %s", what)
	}
}

// await waits until a service has these instances.
func (w *world) await(service, want string) {
	w.Helper()
	poll(func() bool { return w.instances(service) == want })
	w.expect(service, want)
}

func (w *world) expect(service, want string) {
	w.Helper()
	if got := w.instances(service); got != want {
		w.Fatalf("%s has %q, want %q", service, got, want)
	}
}

// A replica is a running sync. Its requests to the agent pass through a proxy.
type replica struct {
	*world
	listen string
	stop   func()
	// intercept, if set, sees each request first, and returns true if it has responded.
	intercept atomic.Pointer[func(http.ResponseWriter, *http.Request, []byte) bool]
	writes    atomic.Int64 // requests that can change the agent's state
	requests  atomic.Int64
	blocked   atomic.Int64 // open blocking queries for the catalog
}

func (w *world) start(args ...string) *replica {
	r := &replica{world: w, listen: testport.Addr(w)}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: w.address})
	proxy.ErrorHandler = func(rw http.ResponseWriter, _ *http.Request, _ error) { rw.WriteHeader(http.StatusBadGateway) }
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		req.Body = io.NopCloser(bytes.NewReader(body))
		r.requests.Add(1)
		if req.URL.Query().Has("index") && strings.HasSuffix(req.URL.Path, "/k8s-sync") {
			r.blocked.Add(1)
			defer r.blocked.Add(-1)
		}
		if req.Method != http.MethodGet && !strings.Contains(req.URL.Path, "/renew/") && !bytes.Contains(body, []byte(`"Verb":"get"`)) {
			r.writes.Add(1)
		}
		if intercept := r.intercept.Load(); intercept == nil || !(*intercept)(rw, req, body) {
			proxy.ServeHTTP(rw, req)
		}
	}))
	w.Cleanup(server.Close)
	args = append([]string{"-kubeconfig", w.kube.kubeconfig, "-http-addr", server.URL, "-token-file", w.tokenFile, "-listen", r.listen}, args...)
	ctx, cancel := context.WithCancel(w.Context())
	done := make(chan error, 1)
	go func() { done <- Run(ctx, args, w.Output()) }()
	r.stop = sync.OnceFunc(func() {
		cancel()
		must(w, <-done)
	})
	w.Cleanup(r.stop)
	return r
}

// fetch returns the body of a probe or of the metrics, or "" if the replica does not listen yet.
func fetch(listen, path string) string {
	res, err := http.Get("http://" + listen + path)
	if err != nil {
		return ""
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return string(body)
}

// awaitMetric waits for a sample such as "leader 1".
func (r *replica) awaitMetric(sample string) {
	r.Helper()
	r.eventually(sample, func() bool { return strings.Contains(fetch(r.listen, "/metrics"), "\nlictor_k8s_sync_"+sample+"\n") })
}

// register adds an instance of web-app as consul-k8s would, with a check that has the given status.
func (w *world) register(id, address, tag, status string) {
	service, err := json.Marshal(instance{ID: id, Service: "web-app", Tags: []string{tag}, Address: address, Port: 8080,
		Meta: map[string]string{metaSource: "kubernetes", metaNamespace: "app"}})
	must(w, err)
	w.call("/v1/catalog/register", nil, `{"Node": "k8s-sync", "Address": "127.0.0.1", "Service": %s,
		"Check": {"CheckID": "app/%s", "Name": "readiness", "ServiceID": %[2]q, "Status": %q}}`, service, id, status)
}
