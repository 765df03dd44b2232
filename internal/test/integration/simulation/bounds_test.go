package simulation

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// A guarantee names an invariant that clients check while they run. docs/reference/guarantees.md states each one.
type guarantee string

const (
	requestsSucceed  guarantee = "requests succeed"
	failedLeaves     guarantee = "a failed instance leaves discovery"
	deadAgentLeaves  guarantee = "the instances of a dead agent leave discovery"
	healthyStays     guarantee = "a healthy instance stays in discovery"
	staysRegistered  guarantee = "a live instance stays registered"
	watcherIsTold    guarantee = "a watcher gets a change or an error"
	holderKeepsLock  guarantee = "a holder keeps its lock"
	holderLosesLock  guarantee = "a failed holder loses its lock"
	oneHandler       guarantee = "at most one singleton handler runs"
	handlerRuns      guarantee = "a singleton handler runs"
	revokedIsRefused guarantee = "revoked access is refused"
	expiredIsRefused guarantee = "an expired token is refused"
	rollbackIsExact  guarantee = "a rollback is exact or says so"
	operatorWorks    guarantee = "an operator can diagnose and repair"
	tenantIsBounded  guarantee = "a tenant stays within its bounds"
	leafIsValid      guarantee = "a leaf certificate verifies in one trust domain"
	signingResumes   guarantee = "signing resumes under the current roots"
	vaultIsUnharmed  guarantee = "nothing in Vault is deleted"
	votersTakeTurns  guarantee = "voters take turns"
)

var guarantees = []guarantee{requestsSucceed, failedLeaves, deadAgentLeaves, healthyStays, staysRegistered, watcherIsTold, holderKeepsLock,
	holderLosesLock, oneHandler, handlerRuns, revokedIsRefused, expiredIsRefused, rollbackIsExact, operatorWorks, tenantIsBounded,
	leafIsValid, signingResumes, vaultIsUnharmed, votersTakeTurns}

// The bounds of docs/reference/guarantees.md.
const (
	// propagationBound is the time for a change to take effect everywhere. It includes one election.
	propagationBound = 30 * time.Second
	// gossipBound is the time for gossip to declare an agent failed.
	gossipBound = 30 * time.Second
	// tokenCacheTTL is the default of acl.token_ttl.
	tokenCacheTTL = 30 * time.Second
)

// An expectation is what the model knows about one subject of the primary datacenter, such as the address of an instance.
// Once timer and bound have passed, every response must show it.
type expectation struct {
	guarantee     guarantee
	subject, want string
	since         time.Time
	timer         time.Duration // a timer of the leader, which an election restarts
	bound         time.Duration
	owner         *node         // an agent that must work too, or nil
	irreversible  bool          // any outage of the owner or the quorum after since ends the expectation, as for a session
	balancer      *balancer     // one of its agents must work too; may be nil
	extension     time.Duration // added to the timer if any agent has had a fault meanwhile
}

// outages records when the conditions of the guarantees did not hold. Its keys are the names of agents that had a fault, and of
// datacenters that had a fault of more than one server or a snapshot restore. An outage lasts until the cluster is healthy again.
type outages struct {
	mu      sync.Mutex // guards the fields below
	open    map[string]bool
	ended   map[string]time.Time
	elected time.Time // the latest election in the primary datacenter
}

func newOutages() *outages { return &outages{open: map[string]bool{}, ended: map[string]time.Time{}} }

func (o *outages) begin(name string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.open[name] = true
}

func (o *outages) endAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for name := range o.open {
		o.ended[name] = time.Now()
	}
	clear(o.open)
}

func (o *outages) anyOpen() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.open) > 0
}

// affected reports whether an agent or a datacenter has had an outage since a time.
func (o *outages) affected(name string, since time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.open[name] || o.ended[name].After(since)
}

// anySince reports whether anything has had an outage since a time.
func (o *outages) anySince(since time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.open) > 0 || slices.ContainsFunc(slices.Collect(maps.Values(o.ended)), func(end time.Time) bool { return end.After(since) })
}

func (o *outages) noteElection() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.elected = time.Now()
}

func (o *outages) electedSince(t time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.elected.After(t)
}

// binds reports whether the response to a request that was sent to an agent must meet an expectation. That is so if the
// expectation's time had passed by then, and its conditions have held for that long. at is nil for any agent.
func (o *outages) binds(e *expectation, at *node, sent time.Time) bool {
	start := sent.Add(-e.timer - e.bound)
	if o.anySince(start) {
		start = start.Add(-e.extension)
	}
	if start.Before(e.since) || (e.timer > 0 && o.electedSince(start)) {
		return false
	}
	if at != nil && o.affected(at.Name, start) {
		return false
	}
	if e.irreversible {
		start = e.since
	}
	if e.balancer != nil && !slices.ContainsFunc(e.balancer.members, func(m *balancerBackend) bool { return !o.affected(m.Name, start) }) {
		return false
	}
	return !o.affected(primary, start) && (e.owner == nil || !o.affected(e.owner.Name, start))
}

// observe compares a response with an expectation, which may be nil.
func (s *simulation) observe(e *expectation, at *node, sent time.Time, request, got string) {
	if e == nil || !s.outages.binds(e, at, sent) {
		return
	}
	if at != nil {
		request += " at " + at.Name
	}
	s.require(e.guarantee, got == e.want, "%s: want %q for %s, got %.300q from %s", e.subject, e.want, sent.Sub(e.since).Round(time.Millisecond), got, request)
}

// A tally counts the checks of each guarantee, so that a test can tell that the conditions did not excuse them all.
type tally struct {
	mu                            sync.Mutex // guards the maps
	checked, duringFault, invalid map[guarantee]int
}

func newTally() *tally {
	return &tally{checked: map[guarantee]int{}, duringFault: map[guarantee]int{}, invalid: map[guarantee]int{}}
}

func (t *tally) String() string {
	text := "checks of each guarantee, and those during a fault:"
	for _, g := range guarantees {
		text += fmt.Sprintf("\n%8d %8d  %s", t.checked[g], t.duringFault[g], g)
	}
	return text
}

// require records one check of a guarantee. Only the first violation of each is reported; the saved history has them all.
func (s *simulation) require(g guarantee, holds bool, format string, args ...any) {
	s.tally.mu.Lock()
	defer s.tally.mu.Unlock()
	s.tally.checked[g]++
	if s.faulty.Load() {
		s.tally.duringFault[g]++
	}
	if holds {
		return
	}
	text := fmt.Sprintf("violated: %s: %s", g, fmt.Sprintf(format, args...))
	s.history.remark("%s", text)
	if s.tally.invalid[g]++; s.tally.invalid[g] == 1 {
		s.Errorf("%s (at %.3fs)", text, time.Since(s.history.start).Seconds())
	}
}

// watchElections samples the leader of the primary datacenter until the workload ends.
func (c *client) watchElections() {
	servers := c.servers(primary)
	leads := make([]bool, len(servers))
	for c.sleep(100 * time.Millisecond) {
		for i, n := range servers {
			now := n.process.Load().isLeader()
			if now && !leads[i] {
				c.outages.noteElection()
				c.history.remark("%s is the leader", n.Name)
			}
			leads[i] = now
		}
	}
}

// insist repeats a request every second until it succeeds, which e expects. It returns false if the workload ends first.
func (c *client) insist(e expectation, at *node, try func() error) bool {
	e.since, e.want = time.Now(), "success"
	for {
		sent, err := time.Now(), try()
		if err == nil {
			c.require(e.guarantee, true, "")
			return true
		}
		c.observe(&e, at, sent, "a request that is repeated every second", err.Error())
		if !c.sleep(time.Second) {
			return false
		}
	}
}

// mustSucceed is insist for the guarantee requestsSucceed.
func (c *client) mustSucceed(subject string, at *node, try func() error) bool {
	return c.insist(expectation{guarantee: requestsSucceed, subject: subject, bound: propagationBound}, at, try)
}
