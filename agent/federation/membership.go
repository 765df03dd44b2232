package federation

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/agent/router"
	"lictor/gossip"
)

// floodTimeout bounds an attempt to bring a server into the WAN pool.
const floodTimeout = 10 * time.Second

// FloodJoin brings a server of this datacenter into the WAN pool, as all of them belong there: who joins one of them has joined
// all.
func (f *Federation) FloodJoin(m gossip.Member) {
	if f.wan == nil || !router.IsLiveServer(m) || m.Name == f.Cfg.Node.Name || m.Meta.Ports.WAN <= 0 {
		return
	}
	own := f.WANTransport()
	if own < m.Meta.Transport && m.Meta.Transport == gossip.OverTLS {
		return // it comes by itself, the way that it wants
	}
	port := m.Meta.Ports.WAN
	if own == gossip.OverTLS {
		port = m.Meta.Ports.Server
	}
	address := m.Name + "." + m.Meta.Datacenter + "/" + net.JoinHostPort(m.Addr.String(), strconv.Itoa(port))
	f.Tasks.Go(func() {
		ctx, cancel := context.WithTimeout(f.Ctx, floodTimeout)
		defer cancel()
		if _, err := f.wan.Join(ctx, []string{address}); err != nil && f.Ctx.Err() == nil {
			f.Log.Debug("a server of this datacenter is not in the WAN pool yet", "server", m.Name, "error", err)
		}
	})
}

// RemoveLeftServer declares a server that has left this datacenter to have left the WAN pool, too, where it has failed: a client agent
// that was told to declare it is in one pool alone. It does not wait.
func (f *Federation) RemoveLeftServer(m gossip.Member) {
	if f.wan == nil || !m.Meta.Server {
		return
	}
	failed := func(far gossip.Member) bool {
		return far.Status == gossip.StatusFailed && strings.EqualFold(far.Name, m.Name+"."+f.Cfg.Node.Datacenter)
	}
	if !slices.ContainsFunc(f.wan.Members(), failed) {
		return
	}
	f.Tasks.Go(func() {
		ctx, cancel := context.WithTimeout(f.Ctx, ForceLeaveTimeout)
		defer cancel()
		if err := ForceLeaveWAN(ctx, f.wan, f.Cfg.Node.Datacenter, m.Name, false); err != nil && f.Ctx.Err() == nil {
			f.Log.Warn("the WAN pool does not forget a server that has left", "server", m.Name, "error", err)
		}
	})
}

// ForceLeaveWAN declares a server of this datacenter to have left the WAN pool. Whoever is not there need not leave it.
func ForceLeaveWAN(ctx context.Context, wan *gossip.Pool, datacenter, server string, prune bool) error {
	if wan == nil {
		return nil
	}
	err := ForceLeave(ctx, wan, server+"."+datacenter, prune)
	if errors.Is(err, gossip.ErrNoMember) {
		return nil
	}
	return err
}

// ForceLeave finds a member by its name in whatever case.
func ForceLeave(ctx context.Context, pool *gossip.Pool, name string, prune bool) error {
	for _, m := range pool.Members() {
		if strings.EqualFold(m.Name, name) {
			name = m.Name
		}
	}
	return pool.ForceLeave(ctx, name, prune)
}

// ForceLeaveTimeout limits a background force-leave.
const ForceLeaveTimeout = 15 * time.Second
