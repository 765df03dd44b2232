package gossip

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/internal/foundation/retry"
)

// Limits on the member list requests of Reconnect. The list of a large pool has several megabytes.
const (
	reconnectListTimeout = 10 * time.Second
	maxReconnectLists    = 8 // in flight
)

// ownPoolHeadStart delays a client agent's join of another pool, so that its own wins when both become reachable at once.
const ownPoolHeadStart = time.Second

// Live returns the number of live members including this agent, and of live servers excluding it. It takes constant time.
func (p *Pool) Live() (members, otherServers int) {
	p.admission.mu.Lock()
	defer p.admission.mu.Unlock()
	return len(p.admission.alive), p.admission.otherServers
}

// Reconnect is a Join that is safe to repeat without an operator. It lists the live members at each address anonymously, and joins
// only if this pool lacks one of them and check accepts the list. Unreachable addresses therefore never delay other joins.
// An agent that returns to its own pool receives the user events that it missed.
// Reconnect returns the errors of all addresses, even if one was joined.
func (p *Pool) Reconnect(ctx context.Context, addrs []string, check func([]Member) error) error {
	if _, err := p.running(); err != nil {
		return err
	}
	targets, resolveErr := p.resolve(ctx, addrs)
	targets = slices.DeleteFunc(targets, func(target string) bool { return target == p.Addr().String() })
	rand.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	return errors.Join(resolveErr, p.await(ctx, func() error {
		errs, slots := make([]error, len(targets)), make(chan struct{}, maxReconnectLists)
		var attempts sync.WaitGroup
		for i, target := range targets {
			if slots <- struct{}{}; ctx.Err() != nil {
				break
			}
			attempts.Go(func() {
				errs[i] = p.reconnectTo(ctx, target, check)
				<-slots
			})
		}
		attempts.Wait()
		return errors.Join(errs...)
	}))
}

// Announce joins members of this agent's own pool, which may list it as failed or left. Unlike Reconnect, it also joins those that
// this agent lists as alive. It does nothing after a leave.
func (p *Pool) Announce(ctx context.Context, addrs []string) error {
	s, err := p.running()
	if err != nil || s.State() != serf.SerfAlive {
		return err
	}
	_, err = p.join(ctx, slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool { return addr == p.Addr().String() }), false)
	return err
}

func (p *Pool) reconnectTo(ctx context.Context, target string, check func([]Member) error) error {
	remote, err := p.listMembers(p.instance.Load().transport, target, reconnectListTimeout)
	if err != nil || !p.lacksAny(remote) {
		return err
	}
	if p.revivesServer(remote) {
		return nil
	}
	if err := check(remote); err != nil {
		return fmt.Errorf("join %s: %w", target, err)
	}
	own := isSamePool(p.Members(), remote, p.cfg.memberName())
	if !own && !p.cfg.Tags.Server {
		if err := retry.Sleep(ctx, ownPoolHeadStart); err != nil {
			return err
		}
	}
	_, err = p.join(ctx, []string{target}, !own)
	return err
}

// revivesServer reports whether a join would bring back a server that left. A client agent does follow such a server if it has
// rejoined other servers, or if its cluster has no others to wait for.
func (p *Pool) revivesServer(remote []Member) bool {
	i := slices.IndexFunc(remote, p.departures.contains)
	if i < 0 || p.cfg.Tags.Server {
		return i >= 0
	}
	if slices.ContainsFunc(remote, func(m Member) bool { return m.Meta.Server && !p.departures.contains(m) }) {
		return false
	}
	cluster := remote[i].Meta.ClusterID
	return slices.ContainsFunc(p.Servers(), func(m Member) bool {
		return m.Status != StatusLeft && (cluster == "" || m.Meta.ClusterID == cluster)
	})
}

// isSamePool reports whether the agent named self has been in a pool with the remote members. Their cluster IDs decide, or else
// their node IDs.
func isSamePool(local, remote []Member, self string) bool {
	clusters := map[string]bool{}
	nodes := map[string]bool{}
	for _, m := range local {
		if m.Name != self {
			clusters[m.Meta.ClusterID] = true
			nodes[m.Meta.ID] = true
		}
	}
	hasCluster := func(m Member) bool { return m.Meta.ClusterID != "" && m.Name != self }
	if slices.ContainsFunc(remote, hasCluster) {
		return slices.ContainsFunc(remote, func(m Member) bool { return hasCluster(m) && clusters[m.Meta.ClusterID] })
	}
	return slices.ContainsFunc(remote, func(m Member) bool { return nodes[m.Meta.ID] })
}

// lacksAny reports whether one of the remote members should be alive in this pool and is not. An agent that left must join by
// itself, except that client agents follow their servers.
func (p *Pool) lacksAny(remote []Member) bool {
	known := map[string]Member{}
	for _, m := range p.Members() {
		known[m.Name] = m
	}
	return slices.ContainsFunc(remote, func(m Member) bool {
		local, ok := known[m.Name]
		switch {
		case !ok || local.Meta.ID != m.Meta.ID || local.Status == StatusFailed:
			return true
		case local.Status == StatusAlive:
			return local.AddrPort() != m.AddrPort()
		}
		return m.Meta.Server && !p.cfg.Tags.Server
	})
}
