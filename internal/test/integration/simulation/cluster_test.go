package simulation

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"lictor/agent"
	"lictor/internal/test/integration/testcluster"
)

const (
	managementToken = "3c9f7b0e-65f5-4a3e-9c0c-0a4f2d6c7d11"
	requestTimeout  = 10 * time.Second
	primary         = "dc1"
)

// A simulation is the state of one seed. Only the test's goroutine uses Federation and rng.
type simulation struct {
	*testcluster.Federation
	*plan
	rng     *rand.Rand
	history *history
	outages *outages
	tally   *tally
	nodes   []*node
	// quiet holds a client agent that gets no faults and no workload, whose errors would move it away from a lagging server.
	quiet []*node

	workload     context.Context // ends after the last fault
	stopWorkload context.CancelFunc
	clients      sync.WaitGroup
	counter      atomic.Int64
	faulty       atomic.Bool // a fault is in effect
	heals        atomic.Int64
	restores     atomic.Int64 // odd while a snapshot restore is in flight

	policyID     string // of the policy that the workload changes
	policyToken  string // secret of a token with that policy
	applications []*application
	balancer     balancer
	target       net.Listener // of the external check of the service "stable"
	singleton    singletonRuns
	watchers     []*watcher
	watching     sync.WaitGroup
	stopWatching context.CancelFunc
	idle         idleLevel
	ca           caModel
}

// A node is an agent across its restarts.
type node struct {
	*testcluster.Node
	dc            string
	cluster       *testcluster.Cluster
	process       atomic.Pointer[process]     // the latest, running or not
	tokenAccessor string                      // of its config_file_service_registration token
	deviation     string                      // HCL that differs from the other agents
	diskFailed    bool                        // so it may exit with a fatal error
	written       atomic.Uint64               // bytes of the writes that it has received
	lookups       atomic.Uint64               // DNS queries that it has received
	balanced      bool                        // has cluster registration
	silence       atomic.Pointer[expectation] // that its instances leave discovery, while it is dead or cut off
}

// A process is one run of an agent. Its context ends when it is killed.
type process struct {
	ctx   context.Context
	kill  context.CancelFunc
	agent weak.Pointer[agent.Agent] // the history refers to killed processes, whose memory must not count as a leak
	node  *node
}

func newSimulation(f *testcluster.Federation, p *plan, h *history, t *tally, logs string) *simulation {
	s := &simulation{Federation: f, plan: p, history: h, outages: newOutages(), tally: t, rng: rand.New(rand.NewPCG(p.seed, 0)), stopWatching: func() {}}
	s.workload, s.stopWorkload = context.WithCancel(context.Background())
	h.start = time.Now()
	for _, name := range []string{"dc1-c2", "dc1-c3", "dc1-c4"} {
		if hcl := p.config(name); name == "dc1-c2" || slices.Contains(hcl, balancerMember) {
			f.DC(1).Add(name, false, hcl...)
		}
	}
	for i, c := range f.All {
		c.LogDir = logs
		for _, member := range c.Running() {
			n := &node{Node: member, dc: p.datacenters()[i], cluster: c, balanced: member.Cfg.ServerChecks.Registration.Enabled}
			n.attach()
			s.nodes = append(s.nodes, n)
		}
	}
	if i := p.firstPartialFault(); i >= 0 && strings.HasPrefix(p.faults[i].name, "slow") {
		n := &node{Node: f.DC(1).Add("dc1-quiet", false, p.config("dc1-quiet")...), dc: primary, cluster: f.DC(1)}
		n.attach()
		s.quiet = append(s.quiet, n)
	}
	return s
}

// restored reports whether a snapshot restore has been sent.
func (s *simulation) restored() bool { return s.restores.Load() > 0 }

func (s *simulation) stop() {
	s.stopWorkload()
	s.stopWatching()
	for _, n := range s.nodes {
		n.process.Load().kill()
		n.Disk.SetDelay(0)
		n.Disk.SetHung(false)
	}
	s.clients.Wait()
	s.watching.Wait()
	for _, a := range s.applications {
		a.stopListening()
	}
	if s.target != nil {
		s.target.Close()
	}
}

// attach directs requests to the agent that has just started.
func (n *node) attach() {
	ctx, kill := context.WithCancel(context.Background())
	n.process.Store(&process{ctx, kill, weak.Make(n.Agent), n})
}

func (n *node) running() bool { return n.process.Load().ctx.Err() == nil }

// stop ends the agent with one of Node's methods, such as Crash.
func (n *node) stop(how func()) {
	if n.running() {
		n.process.Load().kill()
		n.Disk.SetHung(false) // an agent in this process cannot be killed, and waits for its disk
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

// localAgents returns the agents of the primary datacenter.
func (s *simulation) localAgents() []*node {
	return s.nodesWhere(func(n *node) bool { return n.dc == primary })
}

// owners returns the agents on which applications register: client agents of the primary datacenter that hold their own services.
func (s *simulation) owners() []*node {
	return s.nodesWhere(func(n *node) bool { return n.dc == primary && !n.Server && !n.balanced })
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

// err returns nil if the request succeeded.
func (r response) err() error {
	if r.ok() {
		return nil
	}
	return fmt.Errorf("%d %s", r.status, strings.TrimSpace(r.body))
}

// decode reports whether the request succeeded and its body fits v.
func (r response) decode(v any) bool { return r.ok() && json.Unmarshal([]byte(r.body), v) == nil }

// liveAgent returns nil once the process is killed.
func (p *process) liveAgent() *agent.Agent {
	if p.ctx.Err() != nil {
		return nil
	}
	return p.agent.Value()
}

func (p *process) isLeader() bool {
	a := p.liveAgent()
	return a != nil && a.IsLeader()
}

func (p *process) serve(ctx context.Context, w http.ResponseWriter, r *http.Request) (completed bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	defer func() { // net/http would close the connection
		if cause := recover(); cause != nil && cause != any(http.ErrAbortHandler) {
			panic(cause)
		}
	}()
	if a := p.liveAgent(); a != nil {
		a.Handler().ServeHTTP(w, r.WithContext(ctx))
	}
	return p.ctx.Err() == nil && ctx.Err() == nil
}

func (p *process) requestContext(ctx context.Context, method, path, body string) response {
	if method != "GET" {
		p.node.written.Add(uint64(len(path) + len(body)))
	}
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

// setUp sets up every feature, and waits until all servers have the result.
func (s *simulation) setUp() {
	s.WaitStable()
	for _, f := range s.features {
		if f.setUp != nil {
			f.setUp(s)
		}
	}
	s.startApplications()
	s.await("the catalog matches the agents", s.catalogMatchesAgents)
	s.await("replicas are equal", s.replicasAreEqual)
	s.await("the cluster is healthy", s.healthy)
	time.Sleep(2 * time.Second) // for replication to start its blocking queries
	s.idle = s.measureIdleLevel()
}

// setUpCore creates the data that every seed relies on.
func (s *simulation) setUpCore() {
	first := s.nodes[0]
	var policy struct{ ID string }
	var created token
	if !s.mustRequest(first, "PUT", "/v1/acl/policy", policyBody(denied)).decode(&policy) ||
		!s.mustRequest(first, "PUT", "/v1/acl/token", `{"Policies": [{"Name": "changing"}]}`).decode(&created) {
		s.Fatal("failed to decode the policy or its token")
	}
	s.policyID, s.policyToken = policy.ID, created.SecretID
	s.target = s.listen(checkTarget)
	for _, dc := range s.datacenters() {
		s.mustRequest(first, "PUT", "/v1/catalog/register", externalRegistration(dc, "stable", checkTarget))
	}
	s.setUpLargePrefix()
	s.setUpTenant()
	for _, n := range s.nodes {
		if _, ok := s.configureNewToken(n); !ok {
			s.Fatalf("failed to create a token for %s", n.Name)
		}
		s.mustRequest(n, "PUT", "/v1/agent/reload", "")
	}
}

type token struct {
	AccessorID, SecretID string
	ExpirationTime       time.Time
}

const managementTokenBody = `{"Policies": [{"Name": "global-management"}]}`

// configureNewToken writes a configuration with the service "web" and a new token to register it. It does not reload the agent.
func (s *simulation) configureNewToken(n *node) (secret string, ok bool) {
	var created token
	if !n.request("PUT", "/v1/acl/token?dc="+primary, managementTokenBody).decode(&created) {
		return "", false
	}
	n.tokenAccessor = created.AccessorID
	n.Settings = n.deviation + fmt.Sprintf(`acl { tokens { config_file_service_registration = %q } }
		service { name = "web" port = 80 checks = [
			{ id = "web" name = "web" ttl = "24h" status = "passing" }, { id = "steady" name = "steady" ttl = "24h" status = "passing" }] }`, created.SecretID)
	return created.SecretID, true
}
