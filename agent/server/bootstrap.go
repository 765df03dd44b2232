package server

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"lictor/agent/router"
	"lictor/internal/acl"
	"lictor/internal/retry"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

// bootstrapper implements bootstrap_expect.
type bootstrapper struct {
	*Deps
	node     *raftstore.Node
	route    *router.Router
	promise  promise
	gathered time.Time // when all expected servers were first known
}

// With bootstrap_expect = n, the first n servers that find one another make a cluster. Exactly one of them must begin it,
// or there would be two logs: the server that wants to asks each of the others for a promise to follow it, and begins only
// if all give it. A server that has promised does not begin itself and promises nobody else until the promise has expired,
// so that of two sets of servers that overlap at most one begins. The others learn of the cluster from its log.

// InviteMethod asks a server for its promise to follow a new cluster that the first of these ids begins. It answers "" or
// the reason not to.
var InviteMethod = rpc.Method[[]string, string]{Name: "Servers.Invite", Anywhere: true, Repeatable: true, Servers: true}

const (
	promiseTime   = 10 * time.Second // how long a promise holds
	inviteTimeout = 2 * time.Second
	bootstrapPoll = 500 * time.Millisecond
)

// A promise is to follow another server's cluster.
type promise struct {
	mu    sync.Mutex // guards what follows
	to    string     // id of a server; "" if none was given
	until time.Time
}

// give promises to follow a server, unless another one has the promise.
func (p *promise) give(to string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.to != to && time.Now().Before(p.until) {
		return false
	}
	p.to, p.until = to, time.Now().Add(promiseTime)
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

// handleInvite answers inviteMethod. Anybody may ask: it gives nothing away and holds for seconds.
func (b *bootstrapper) handleInvite(_ context.Context, _ acl.Authorizer, ids *[]string) (string, error) {
	has, err := b.node.HasState()
	if err != nil {
		return "", err
	}
	switch {
	case has:
		return "is part of a cluster already", nil
	case len(*ids) < b.Cfg.Server.BootstrapExpect || !slices.Contains(*ids, b.NodeID):
		return fmt.Sprintf("expects %d servers", b.Cfg.Server.BootstrapExpect), nil
	case !b.promise.give((*ids)[0]):
		return "follows another server", nil
	}
	return "", nil
}

// start makes a cluster of the servers that bootstrap_expect asks for, as soon as they are there, unless there is
// one already.
func (b *bootstrapper) start() {
	if b.Cfg.Server.BootstrapExpect < 2 || b.Cfg.Server.ReadReplica {
		return
	}
	b.Tasks.Go(func() {
		said := ""
		for {
			if has, err := b.node.HasState(); err != nil || has {
				if err != nil {
					b.Log.Error("no cluster is made", "error", err)
				}
				return
			}
			changed := b.route.Servers.Changed()
			if why := b.bootstrap(b.Ctx); why != "" && why != said {
				b.Log.Warn("no cluster is made of the expected servers yet", "reason", why)
				said = why
			}
			if !retry.Wait(b.Ctx, changed, bootstrapPoll/2+rand.N(bootstrapPoll)) {
				return
			}
		}
	})
}

// bootstrap begins a cluster if all servers are there and agree. It returns what is in the way, if that is worth telling.
func (b *bootstrapper) bootstrap(ctx context.Context) string {
	expect := b.Cfg.Server.BootstrapExpect
	var ids []string
	var first []raftstore.Server
	for _, m := range b.founders() {
		switch {
		case m.Meta.Bootstrap:
			return fmt.Sprintf("server %s has bootstrap set: it makes a cluster of its own, which this server joins", m.Name)
		case m.Meta.Expect != 0 && m.Meta.Expect != expect:
			return fmt.Sprintf("server %s has bootstrap_expect = %d, and this one %d: all must have the same", m.Name, m.Meta.Expect, expect)
		}
		ids = append(ids, m.Meta.ID)
		first = append(first, raftstore.Server{ID: m.Meta.ID, Name: m.Name, Address: router.TargetOf(m).Address, Voter: true})
	}
	if len(ids) < expect || !b.isOwnTurn(ids) {
		return ""
	}
	own := slices.Index(ids, b.NodeID)
	ids[0], ids[own] = ids[own], ids[0]
	begun := time.Now()
	if !b.promise.give(b.NodeID) {
		return ""
	}
	if why := b.invite(ctx, ids); why != "" {
		b.promise.withdraw(b.NodeID)
		return why
	}
	if time.Since(begun) > promiseTime/2 {
		return "" // this process was stopped meanwhile: the promises may not hold any more
	}
	b.Log.Info("the expected servers are there and make a cluster", "servers", len(ids))
	if err := b.node.Bootstrap(first); err != nil {
		return err.Error()
	}
	return ""
}

// isOwnTurn tells whether it is for this server to begin: at once for the one with the lowest id, and for each next one only
// when the one before it has had its time.
func (b *bootstrapper) isOwnTurn(ids []string) bool {
	if b.gathered.IsZero() {
		b.gathered = time.Now()
	}
	rank := 0
	for _, id := range ids {
		if id < b.NodeID {
			rank++
		}
	}
	return time.Since(b.gathered) >= time.Duration(rank)*promiseTime
}

// invite asks the other servers for their promise.
func (b *bootstrapper) invite(ctx context.Context, ids []string) string {
	ctx, cancel := context.WithTimeout(ctx, inviteTimeout)
	defer cancel()
	answers := make([]string, len(ids))
	var all sync.WaitGroup
	for i, id := range ids[1:] {
		all.Go(func() { answers[i] = b.inviteOne(ctx, id, ids) })
	}
	all.Wait()
	for _, why := range answers {
		if why != "" {
			return why
		}
	}
	return ""
}

func (b *bootstrapper) inviteOne(ctx context.Context, id string, ids []string) string {
	t, ok := b.route.Servers.Find(id)
	if !ok {
		return fmt.Sprintf("server %s has gone", id)
	}
	var why string
	if err := b.route.CallServer(ctx, t, InviteMethod.Name, &ids, &why); err != nil {
		return fmt.Sprintf("server at %s: %s", t.Address, err)
	}
	if why != "" {
		return fmt.Sprintf("server at %s %s", t.Address, why)
	}
	return ""
}
