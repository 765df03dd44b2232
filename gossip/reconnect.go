package gossip

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// Limits on the member list requests of Reconnect. The list of a large pool has several megabytes.
const (
	reconnectListTimeout = 10 * time.Second
	maxReconnectLists    = 8 // in flight
)

// Live returns the number of live members including this agent, and of live servers excluding it. It takes constant time.
func (p *Pool) Live() (members, otherServers int) {
	p.admission.mu.Lock()
	defer p.admission.mu.Unlock()
	return len(p.admission.alive), p.admission.otherServers
}

// Reconnect is a Join that is safe to repeat without an operator. It lists the live members at each address anonymously, and joins
// only if this pool lacks one of them and check accepts the list. Unreachable addresses therefore never delay other joins.
// It returns the errors of all addresses, even if one was joined.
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

func (p *Pool) reconnectTo(ctx context.Context, target string, check func([]Member) error) error {
	remote, err := p.listMembers(p.transport, target, reconnectListTimeout)
	if err != nil || !p.lacksAny(remote) {
		return err
	}
	if p.cfg.Tags.Server && slices.ContainsFunc(remote, p.departures.contains) {
		return nil // a join would bring back the whole remote pool
	}
	if err := check(remote); err != nil {
		return fmt.Errorf("join %s: %w", target, err)
	}
	_, err = p.Join(ctx, []string{target})
	return err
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
