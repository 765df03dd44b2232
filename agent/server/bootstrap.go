package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/agent/router"
	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

// bootstrapper implements bootstrap_expect.
type bootstrapper struct {
	nodeID      string
	configured  int          // bootstrap_expect
	override    atomic.Int64 // replaces configured unless it is 0; see Server.ExpectServers
	readReplica bool
	joinFirst   bool // see config.Server.JoinFirst
	lan         *gossip.Pool
	log         *slog.Logger
	node        *raftstore.Node
	route       *router.Router
	promise     promise
	allKnownAt  time.Time // when all expected servers were first known

	problems      *problem.Tracker
	awaitsRestore func() bool
	known         int       // servers at the last attempt
	knownAt       time.Time // when that number last changed
}

// expect returns the number of servers that form the cluster, or 0 if this server only joins one.
func (b *bootstrapper) expect() int { return cmp.Or(int(b.override.Load()), b.configured) }

// With bootstrap_expect = n, exactly one of the first n servers must bootstrap Raft, or the logs would diverge. The initiator
// proceeds only if every other server promises to follow it. Until its promise expires, a server neither bootstraps nor
// promises to another, so at most one of two overlapping sets succeeds. The others join through log replication.

// InviteMethod requests a promise to follow the first of the given node IDs. The response is "" or the reason for refusal.
var InviteMethod = rpc.Method[[]string, string]{Name: "Servers.Invite", AnyServer: true, Idempotent: true, ServersOnly: true,
	BeforeRestore: true}

const (
	promiseTTL    = 10 * time.Second // lifetime of a promise
	inviteTimeout = 2 * time.Second
	serverWait    = 15 * time.Second // for each further server, before the wait is a problem
	bootstrapPoll = 500 * time.Millisecond
	devJoinWait   = 3 * time.Second // for a -dev server to find a cluster, before it bootstraps
)

// promise is a time-limited commitment to one bootstrap initiator.
type promise struct {
	mu    sync.Mutex // guards the fields below
	to    string     // node ID, or ""
	until time.Time
}

// give promises to follow a server, unless another one has the promise.
func (p *promise) give(to string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.to != to && time.Now().Before(p.until) {
		return false
	}
	p.to, p.until = to, time.Now().Add(promiseTTL)
	return true
}

// withdraw frees this server, unless the promise has gone to another one meanwhile.
func (p *promise) withdraw(to string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.to == to {
		p.until = time.Time{}
	}
}

// handleInvite serves InviteMethod. It needs no ACL: it reveals nothing, and a promise expires within seconds.
func (b *bootstrapper) handleInvite(_ context.Context, _ acl.Authorizer, ids *[]string) (string, error) {
	has, err := b.node.HasState()
	if err != nil {
		return "", err
	}
	switch {
	case has:
		return "already belongs to a cluster", nil
	case len(*ids) < b.expect() || !slices.Contains(*ids, b.nodeID):
		return fmt.Sprintf("expects %d servers", b.expect()), nil
	case !b.promise.give((*ids)[0]):
		return "is bootstrapping with another server", nil
	}
	return "", nil
}

// run retries bootstrap until this server has Raft state or ctx is done.
func (b *bootstrapper) run(ctx context.Context) {
	if b.readReplica {
		return
	}
	defer b.problems.Forget(problem.BootstrapFailed)
	defer b.problems.Forget(problem.BootstrapWaiting)
	start := time.Now()
	for {
		if has, err := b.node.HasState(); err != nil || has {
			if err != nil {
				b.log.Error("cannot bootstrap: failed to read Raft state", "error", err)
			}
			return
		}
		changed := b.route.Servers.Changed()
		if b.joinFirst && time.Since(start) >= devJoinWait {
			b.expectUnlessJoined()
		}
		reason := b.bootstrap(ctx)
		if reason == "" {
			b.problems.Forget(problem.BootstrapFailed)
		} else {
			b.problems.Report(problem.BootstrapFailed, "", errors.New(reason))
		}
		b.problems.Report(problem.BootstrapWaiting, "", b.missingServers())
		if !retry.Wait(ctx, changed, bootstrapPoll/2+rand.N(bootstrapPoll)) {
			return
		}
	}
}

// expectUnlessJoined lets a -dev server form a cluster with the servers that it has found, unless one of them has a cluster.
func (b *bootstrapper) expectUnlessJoined() {
	if slices.ContainsFunc(bootstrapServers(b.lan), func(m gossip.Member) bool { return m.Meta.Bootstrap || m.Meta.ClusterID != "" }) {
		b.override.Store(0)
	} else {
		b.override.Store(1)
	}
}

// missingServers returns an error if this server has been waiting for too long for other servers, or for a leader to add it.
func (b *bootstrapper) missingServers() error {
	known, expect := len(bootstrapServers(b.lan)), b.expect()
	if known != b.known {
		b.known, b.knownAt = known, time.Now()
	}
	switch {
	case known == 0 || time.Since(b.knownAt) < serverWait:
		return nil
	case known < expect:
		return fmt.Errorf("bootstrap_expect is %d, but the number of live servers is %d", expect, known)
	case expect == 0 && !b.awaitsRestore(): // a cutover sets the number later
		return errors.New("bootstrap_expect is not set, and no leader has added this server to its cluster")
	}
	return nil
}

// bootstrap bootstraps Raft if all expected servers are known and agree. It returns a failure reason to log, or "".
func (b *bootstrapper) bootstrap(ctx context.Context) string {
	expect := b.expect()
	if expect == 0 {
		return ""
	}
	var ids []string
	var first []raftstore.Server
	for _, m := range bootstrapServers(b.lan) {
		switch {
		case m.Meta.Bootstrap:
			return fmt.Sprintf("server %s is in bootstrap mode; waiting to join its cluster", m.Name)
		case m.Meta.Expect != 0 && m.Meta.Expect != expect && b.override.Load() == 0:
			return fmt.Sprintf("server %s has bootstrap_expect = %d, but this server has %d; set the same value on all servers", m.Name, m.Meta.Expect, expect)
		}
		ids = append(ids, m.Meta.ID)
		first = append(first, raftstore.Server{ID: m.Meta.ID, Name: m.Name, Address: router.TargetOf(m).Address, Voter: true})
	}
	own := slices.Index(ids, b.nodeID)
	if own < 0 || len(ids) < expect || !b.isOwnTurn(ids) {
		return ""
	}
	ids[0], ids[own] = ids[own], ids[0]
	start := time.Now()
	if !b.promise.give(b.nodeID) {
		return ""
	}
	if reason := b.invite(ctx, ids); reason != "" {
		b.promise.withdraw(b.nodeID)
		return reason
	}
	if time.Since(start) > promiseTTL/2 {
		return "" // the process was paused, so the promises may have expired
	}
	b.log.Info("found the expected servers, bootstrapping the cluster", "servers", len(ids))
	if err := b.node.Bootstrap(first); err != nil {
		return err.Error()
	}
	return ""
}

// isOwnTurn staggers initiators by node ID, one promiseTTL apart.
func (b *bootstrapper) isOwnTurn(ids []string) bool {
	if b.allKnownAt.IsZero() {
		b.allKnownAt = time.Now()
	}
	rank := 0
	for _, id := range ids {
		if id < b.nodeID {
			rank++
		}
	}
	return time.Since(b.allKnownAt) >= time.Duration(rank)*promiseTTL
}

// invite asks the other servers for their promise.
func (b *bootstrapper) invite(ctx context.Context, ids []string) string {
	ctx, cancel := context.WithTimeout(ctx, inviteTimeout)
	defer cancel()
	reasons := make([]string, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids[1:] {
		wg.Go(func() { reasons[i] = b.inviteOne(ctx, id, ids) })
	}
	wg.Wait()
	for _, reason := range reasons {
		if reason != "" {
			return reason
		}
	}
	return ""
}

func (b *bootstrapper) inviteOne(ctx context.Context, id string, ids []string) string {
	t, ok := b.route.Servers.Find(id)
	if !ok {
		return fmt.Sprintf("server %s is no longer alive", id)
	}
	var reason string
	if err := b.route.CallServer(ctx, t, InviteMethod.Name, &ids, &reason); err != nil {
		return fmt.Sprintf("server at %s: %s", t.Address, err)
	}
	if reason != "" {
		return fmt.Sprintf("server at %s %s", t.Address, reason)
	}
	return ""
}
