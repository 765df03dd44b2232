package gossip

import (
	"context"
	"fmt"
	"slices"

	"lictor/internal/foundation/fanout"
)

// FindForeignServer returns an error that names a server of another cluster with this datacenter's name, if one of the first
// few addresses leads to one. It lists the members anonymously, and ignores an address that does not respond.
func (p *Pool) FindForeignServer(ctx context.Context, addrs []string) error {
	own := p.ClusterID()
	targets, _ := p.resolve(ctx, addrs)
	targets = slices.DeleteFunc(targets, func(target string) bool { return target == p.Addr().String() })
	if own == "" || len(targets) == 0 {
		return nil
	}
	isForeign := func(m Member) bool {
		return m.Meta.Datacenter == p.cfg.Tags.Datacenter && m.Meta.ClusterID != "" && m.Meta.ClusterID != own
	}
	return p.await(ctx, func() error {
		lists, _ := fanout.Call(targets[:min(len(targets), maxReconnectLists)], func(target string) ([]Member, error) {
			return p.listMembers(p.instance.Load().transport, target, reconnectListTimeout)
		})
		remote := slices.Concat(lists...)
		i := slices.IndexFunc(remote, isForeign)
		if i < 0 {
			return nil
		}
		return fmt.Errorf("server %q at %s is part of cluster %s, not %s", remote[i].Name, remote[i].AddrPort(), remote[i].Meta.ClusterID, own)
	})
}
