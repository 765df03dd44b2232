package gossip

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/internal/foundation/fanout"
	"lictor/internal/foundation/retry"
)

// FormerClusters returns a client agent to a cluster that it was in before its servers failed. See DESIGN.md.
type FormerClusters struct{ Pool *Pool }

// Exist reports whether there is a cluster to return to.
func (f FormerClusters) Exist() bool { return len(f.Pool.rejoinList.history.former()) > 0 }

// Moved reports whether the agent was in another cluster before, even in one that has been replaced.
func (f FormerClusters) Moved() bool { return len(f.Pool.rejoinList.history.earlier()) > 0 }

// LastContacts yields the ID of each former cluster, oldest first, and when the agent last heard from its servers. It omits a
// cluster whose servers failed while the agent was not running.
func (f FormerClusters) LastContacts() iter.Seq2[string, time.Time] {
	return func(yield func(string, time.Time) bool) {
		for _, c := range f.Pool.rejoinList.history.former() {
			if !c.lastContact.IsZero() && !yield(c.id, c.lastContact) {
				return
			}
		}
	}
}

// DoubtPacketsWhile keeps packets from counting as contact while rpcFails reports true. A server that was rebuilt at an old server's
// address responds to its gossip probes, but refuses RPCs for its node ID. rpcFails must not block.
func (f FormerClusters) DoubtPacketsWhile(rpcFails func() bool) {
	f.Pool.rejoinList.history.rpcFails.Store(&rpcFails)
}

// Replace gives the current cluster the place of a former one. It reports false if the agent is no longer in current.
func (f FormerClusters) Replace(former, current string) bool {
	defer f.Pool.SaveRejoinList()
	return f.Pool.rejoinList.history.replace(former, current)
}

// Forget makes the current cluster, if any, the agent's own.
func (f FormerClusters) Forget() {
	p := f.Pool
	if p.rejoinList.history.retain(p.ClusterID()) {
		p.SaveRejoinList()
	}
}

// Find looks for a server of a former cluster that hasLeader accepts. It lists the members anonymously, at a sample of addrs and
// of the former servers' addresses. hasLeader is called concurrently.
func (f FormerClusters) Find(ctx context.Context, addrs []string, hasLeader func(Member) bool) (Member, bool) {
	p := f.Pool
	former := p.rejoinList.history.former()
	targets, _ := p.resolve(ctx, addrs) // the names of a retired cluster need not resolve
	for _, c := range former {
		targets = append(targets, c.servers...)
	}
	slices.Sort(targets)
	targets = slices.DeleteFunc(slices.Compact(targets), f.isLiveMember)
	rand.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	found, _ := fanout.Call(targets[:min(len(targets), maxReconnectLists)], func(target string) (Member, error) {
		remote, err := p.listMembers(p.instance.Load().transport, target, reconnectListTimeout)
		for _, m := range remote {
			if indexOfCluster(former, m.Meta.ClusterID) >= 0 && hasLeader(m) {
				return m, nil
			}
		}
		return Member{}, err
	})
	for _, c := range former {
		if i := slices.IndexFunc(found, func(m Member) bool { return m.Meta.ClusterID == c.id }); i >= 0 {
			return found[i], true
		}
	}
	return Member{}, false
}

func (f FormerClusters) isLiveMember(target string) bool {
	addr, err := netip.ParseAddrPort(target)
	return err == nil && slices.ContainsFunc(f.Pool.MembersAt(addr.Addr()), func(m Member) bool {
		return m.Port == addr.Port() && m.Status == StatusAlive
	})
}

// Return leaves the current pool, reaps all its members and joins a server from Find. If that join fails, it joins the current
// cluster again. The pool does not run for one probe timeout, and closes Done if it cannot bind its port afterwards.
func (f FormerClusters) Return(ctx context.Context, server Member) error {
	p := f.Pool
	return p.await(ctx, func() error {
		select {
		case p.joining <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		defer func() { <-p.joining }()
		if err := p.leaveLock.Lock(ctx); err != nil {
			return err
		}
		defer p.leaveLock.Unlock()
		if p.instance.Load().serf.State() != serf.SerfAlive || indexOfCluster(p.rejoinList.history.former(), server.Meta.ClusterID) < 0 {
			return nil // a leave or a join came first
		}
		_, fallback := p.admission.clusterServers()
		if err := f.restartAlone(ctx); err != nil {
			p.cancel()
			return fmt.Errorf("restart gossip: %w", err)
		}
		s := p.instance.Load().serf
		_, err := s.Join([]string{server.AddrPort().String()}, true)
		if err != nil {
			_, fallbackErr := s.Join(fallback, true)
			return errors.Join(err, fallbackErr)
		}
		return nil
	})
}

// restartAlone leaves the pool, and replaces serf with an instance that knows no member.
func (f FormerClusters) restartAlone(ctx context.Context) error {
	p := f.Pool
	old := p.instance.Load()
	err := p.leaveSerf(old)
	if err == nil {
		p.confirmLeave(ctx, old.serf)
	}
	if err := errors.Join(err, old.stop()); err != nil {
		p.log.Warn("failed to leave the current cluster gracefully", "error", err)
	}
	p.table.Stop()
	select {
	case p.serfEvents <- p.table.Clear():
	case <-p.done:
	}
	p.ForgetMissing()
	if path := p.cfg.snapshotPath(); path != "" {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			p.log.Warn("failed to remove serf snapshot", "error", err)
		}
	}
	// Responses to the last probes carry gossip about the old pool, and must find the port closed.
	if err := retry.Sleep(ctx, p.cfg.Tuning.ProbeTimeout); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != stateRunning {
		return ErrNotRunning
	}
	return p.startInstance(false)
}
