package simulation

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"lictor/agent"
	"lictor/internal/test/testcluster"
)

const (
	managementToken = "3c9f7b0e-65f5-4a3e-9c0c-0a4f2d6c7d11"
	requestTimeout  = 10 * time.Second
	primary         = "dc1"
)

var datacenters = []string{primary, "dc2"}

// agentConfig makes Raft snapshots frequent and logs short, so that servers restart from snapshots and install them.
func agentConfig(tokenReplication bool) string {
	return fmt.Sprintf(`primary_datacenter = "dc1" log_level = "info"
		external_checks { enabled = true allowed_cidrs = ["192.0.2.0/24"] }
		raft_snapshot_threshold = 64 raft_snapshot_interval = "5s" raft_trailing_logs = 32
		locality { region = "r" zone = "z" } dns_config { use_weights = true prefer_locality = true }
		acl { enabled = true default_policy = "deny" enable_token_replication = %t
			tokens { initial_management = %[2]q agent = %[2]q default = %[2]q replication = %[2]q } }`, tokenReplication, managementToken)
}

// A simulation is the state of one seed. Only the test's goroutine uses Federation and rng.
type simulation struct {
	*testcluster.Federation
	rng       *rand.Rand
	history   *history
	nodes     []*node
	registrar *node // the agent with cluster registration

	policyID     string // of the policy that the workload changes
	policyToken  string // secret of a token with that policy
	counter      atomic.Int64
	workloadDone atomic.Bool
	restored     atomic.Bool // a snapshot restore has been sent

	singleton    singletonRuns
	finalValue   string // of keys[0], written after the last fault
	watchers     []*watcher
	watching     sync.WaitGroup
	stopWatching context.CancelFunc
	idle         map[string]int // goroutines before the workload, by function
}

// A node is an agent across its restarts.
type node struct {
	*testcluster.Node
	dc            string
	cluster       *testcluster.Cluster
	process       atomic.Pointer[process] // the latest, running or not
	tokenAccessor string                  // of its config_file_service_registration token
	diskFailed    bool                    // so it may exit with a fatal error
}

// A process is one run of an agent. Its context ends when it is killed.
type process struct {
	ctx   context.Context
	kill  context.CancelFunc
	agent *agent.Agent
	node  *node
}

func newSimulation(f *testcluster.Federation, h *history, rng *rand.Rand, logs string) *simulation {
	s := &simulation{Federation: f, history: h, rng: rng, stopWatching: func() {}}
	h.start = time.Now()
	f.DC(1).Add("dc1-c2", false)
	for i, c := range f.All {
		c.LogDir = logs
		for _, member := range c.Running() {
			n := &node{Node: member, dc: datacenters[i], cluster: c}
			n.attach()
			s.nodes = append(s.nodes, n)
		}
	}
	s.startServerChecks()
	return s
}

func (s *simulation) stop() {
	s.stopWatching()
	s.watching.Wait()
	s.registrar.process.Load().kill()
	for _, n := range s.nodes {
		n.process.Load().kill()
		n.Disk.SetDelay(0)
	}
}

// attach directs requests to the agent that has just started.
func (n *node) attach() {
	ctx, kill := context.WithCancel(context.Background())
	n.process.Store(&process{ctx, kill, n.Agent, n})
}

func (n *node) running() bool { return n.process.Load().ctx.Err() == nil }

// stop ends the agent with one of Node's methods, such as Crash.
func (n *node) stop(how func()) {
	if n.running() {
		n.process.Load().kill()
		how()
	}
}

func (n *node) start() {
	if !n.running() {
		n.Start()
		n.attach()
	}
}

func (s *simulation) nodesWhere(match func(*node) bool) []*node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return !match(n) })
}

func (s *simulation) servers(dc string) []*node {
	return s.nodesWhere(func(n *node) bool { return n.Server && n.dc == dc })
}

// unique returns a number that no other call returns. It is valid as a port.
func (s *simulation) unique() string { return fmt.Sprint(s.counter.Add(1)) }

// A response has status 0 if the agent was down, was killed or took too long.
type response struct {
	status int
	header http.Header
	body   string
}

func (r response) ok() bool { return r.status == http.StatusOK }

// decode reports whether the request succeeded and its body fits v.
func (r response) decode(v any) bool { return r.ok() && json.Unmarshal([]byte(r.body), v) == nil }

func (p *process) serve(ctx context.Context, w http.ResponseWriter, r *http.Request) (completed bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	if p.ctx.Err() == nil {
		p.agent.Handler().ServeHTTP(w, r.WithContext(ctx))
	}
	return p.ctx.Err() == nil && ctx.Err() == nil
}

func (p *process) requestContext(ctx context.Context, method, path, body string) response {
	w := httptest.NewRecorder()
	if !p.serve(ctx, w, httptest.NewRequest(method, path, strings.NewReader(body))) {
		return response{}
	}
	return response{w.Code, w.Header(), w.Body.String()}
}

func (p *process) request(method, path, body string) response {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	return p.requestContext(ctx, method, path, body)
}

func (n *node) request(method, path, body string) response {
	return n.process.Load().request(method, path, body)
}

// await fails the seed unless check returns nil within five minutes, which covers TCP's backoff and a full anti-entropy sync.
func (s *simulation) await(what string, check func() error) {
	s.awaitWithin(5*time.Minute, what, check)
}

func (s *simulation) awaitWithin(limit time.Duration, what string, check func() error) {
	start := time.Now()
	var last error
	for err := check(); err != nil; err = check() {
		last = err
		if time.Since(start) > limit {
			s.Fatalf("not true after %s: %s: %v", limit, what, err)
		}
		time.Sleep(100*time.Millisecond + time.Since(start)/10)
	}
	if took := time.Since(start); took > 30*time.Second {
		s.Logf("true after %s: %s; until then: %.300v", took.Round(time.Second), what, last)
	}
}

// mustRequest repeats a request until it succeeds.
func (s *simulation) mustRequest(n *node, method, path, body string) (r response) {
	s.await(method+" "+path+" succeeds", func() error {
		if r = n.request(method, path, body); !r.ok() {
			return fmt.Errorf("%s: %d %s", n.Name, r.status, r.body)
		}
		return nil
	})
	return r
}

// setUp creates the data that the workload relies on and waits until every server has it.
func (s *simulation) setUp() {
	s.WaitStable()
	first := s.nodes[0]
	var policy struct{ ID string }
	var created token
	if !s.mustRequest(first, "PUT", "/v1/acl/policy", policyBody(denied)).decode(&policy) ||
		!s.mustRequest(first, "PUT", "/v1/acl/token", `{"Policies": [{"Name": "changing"}]}`).decode(&created) {
		s.Fatal("failed to decode the policy or its token")
	}
	s.policyID, s.policyToken = policy.ID, created.SecretID
	for _, dc := range datacenters {
		s.mustRequest(first, "PUT", "/v1/catalog/register", externalRegistration(dc, "stable", checkTarget))
	}
	s.setUpServerChecks()
	for _, n := range s.nodes {
		if _, ok := s.configureNewToken(n); !ok {
			s.Fatalf("failed to create a token for %s", n.Name)
		}
		s.mustRequest(n, "PUT", "/v1/agent/reload", "")
	}
	s.await("the catalog matches the agents", s.catalogMatchesAgents)
	s.await("replicas are equal", s.replicasAreEqual)
	s.await("the cluster is healthy", s.healthy)
	time.Sleep(2 * time.Second) // for replication to start its blocking queries
	s.idle = goroutines()
}

type token struct{ AccessorID, SecretID string }

const managementTokenBody = `{"Policies": [{"Name": "global-management"}]}`

// configureNewToken writes a configuration with the service "web" and a new token to register it. It does not reload the agent.
func (s *simulation) configureNewToken(n *node) (secret string, ok bool) {
	var created token
	if !n.request("PUT", "/v1/acl/token?dc="+primary, managementTokenBody).decode(&created) {
		return "", false
	}
	n.tokenAccessor = created.AccessorID
	n.Settings = fmt.Sprintf(`acl { tokens { config_file_service_registration = %q } }
		service { name = "web" port = 80 check { id = "web" name = "web" ttl = "24h" status = "passing" } }`, created.SecretID)
	return created.SecretID, true
}
