package gossip

import (
	"context"
	"fmt"
	"slices"
	"time"

	"lictor/internal/foundation/fanout"
	"lictor/internal/foundation/retry"
)

// mergeGrace is how long a joined agent may take to merge this agent's members after its response.
const mergeGrace = time.Second

// JoinAndConfirm is Join for one address, but also fails if the joined agent refuses this pool for a server of another cluster.
//
// memberlist responds to a join before it decides on the merge, so Join cannot see that refusal. It happens after a cluster was
// rebuilt at the same addresses, while this agent still lists an old server as alive. Only then does JoinAndConfirm make more requests.
func (p *Pool) JoinAndConfirm(ctx context.Context, addr string) error {
	sent := p.Servers()
	if _, err := p.Join(ctx, []string{addr}); err != nil {
		return err
	}
	stale, found := p.admission.findForeign(sent)
	if !found || !p.isUnlistedAt(ctx, addr) {
		return nil
	}
	if err := retry.Sleep(ctx, mergeGrace); err != nil {
		return err
	}
	if !p.isUnlistedAt(ctx, addr) {
		return nil
	}
	return fmt.Errorf("%s refused the join, because this agent listed server %q at %s as a live member of another cluster, %s. "+
		"If the cluster was rebuilt, try again in a minute or two", addr, stale.Name, stale.AddrPort(), stale.Meta.ClusterID)
}

// findForeign returns a live member whose cluster ID is not the current one of its datacenter.
func (a *admission) findForeign(members []Member) (Member, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, m := range members {
		if m.Status == StatusAlive && a.isForeign(m.Meta.Datacenter, m.Meta.ClusterID) {
			return m, true
		}
	}
	return Member{}, false
}

// isUnlistedAt reports whether all agents at addr that respond lack this agent in their member lists. It is false if none responds.
func (p *Pool) isUnlistedAt(ctx context.Context, addr string) bool {
	targets, _ := p.resolve(ctx, []string{addr})
	if len(targets) > maxReconnectLists { // one of the others may have accepted the join
		return false
	}
	unlisted := false
	err := p.await(ctx, func() error {
		lists, _ := fanout.Call(targets, func(target string) ([]Member, error) {
			return p.listMembers(p.instance.Load().transport, target, reconnectListTimeout)
		})
		remote := slices.Concat(lists...)
		unlisted = len(remote) > 0 && !slices.ContainsFunc(remote, func(m Member) bool { return m.Name == p.cfg.memberName() })
		return nil
	})
	return err == nil && unlisted
}
