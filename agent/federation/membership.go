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

// floodTimeout limits one flood join.
const floodTimeout = 10 * time.Second

// FloodJoin joins a local server to the WAN pool, so that joining one server of a datacenter joins all of them.
func (f *Federation) FloodJoin(m gossip.Member) {
	if f.cfg.WAN == nil || !router.IsLiveServer(m) || m.Name == f.cfg.NodeName || m.Meta.Ports.WAN <= 0 {
		return
	}
	own := f.cfg.Transport
	if own < m.Meta.Transport && m.Meta.Transport == gossip.OverTLS {
		return // that server will join this one over TLS
	}
	port := m.Meta.Ports.WAN
	if own == gossip.OverTLS {
		port = m.Meta.Ports.Server
	}
	address := m.Name + "." + m.Meta.Datacenter + "/" + net.JoinHostPort(m.Addr.String(), strconv.Itoa(port))
	f.cfg.Go(func() {
		ctx, cancel := context.WithTimeout(f.cfg.Context, floodTimeout)
		defer cancel()
		if _, err := f.cfg.WAN.Join(ctx, []string{address}); err != nil && f.cfg.Context.Err() == nil {
			f.cfg.Log.Debug("failed to join local server to the WAN pool", "server", m.Name, "error", err)
		}
	})
}

// floodMissing joins the local servers that the WAN pool does not list as alive. A server's first join fails while a firewall is closed,
// or until the pool has noticed the failure of its predecessor. Addresses are not compared, because advertise_addr_wan may differ.
func (f *Federation) floodMissing() {
	for _, m := range f.cfg.LAN.Servers() {
		listed, ok := f.cfg.WAN.Member(m.Name + "." + m.Meta.Datacenter)
		if !ok || listed.Status != gossip.StatusAlive {
			f.FloodJoin(m)
		}
	}
}

// recallLocalServer joins a local server again that WAN gossip has dropped while LAN gossip lists it as alive. After all servers
// here have left and come back, a secondary behind mesh gateways repeats their leaves, and nobody gossips to a member that left.
func (f *Federation) recallLocalServer(e gossip.Event) {
	name, local := strings.CutSuffix(e.Member.Name, "."+f.cfg.Datacenter)
	dropped := e.Type == gossip.MemberLeave || e.Type == gossip.MemberFail
	if !local || !dropped || f.cfg.ThroughGateways == nil || !f.cfg.ThroughGateways() {
		return
	}
	if m, ok := f.cfg.LAN.Member(name); ok {
		f.FloodJoin(m)
	}
}

// RemoveLeftServer force-leaves a server that has left the LAN pool but is failed in the WAN pool, in the background. A
// force-leave on a client agent reaches only the LAN pool.
func (f *Federation) RemoveLeftServer(m gossip.Member) {
	if f.cfg.WAN == nil || !m.Meta.Server {
		return
	}
	failed := func(member gossip.Member) bool {
		return member.Status == gossip.StatusFailed && strings.EqualFold(member.Name, m.Name+"."+f.cfg.Datacenter)
	}
	if !slices.ContainsFunc(f.cfg.WAN.Servers(), failed) {
		return
	}
	f.cfg.Log.Info("forcing a failed server to leave the WAN pool", "server", m.Name, "reason", "it has left the LAN pool")
	f.cfg.Go(func() {
		ctx, cancel := context.WithTimeout(f.cfg.Context, ForceLeaveTimeout)
		defer cancel()
		if err := ForceLeaveWAN(ctx, f.cfg.WAN, f.cfg.Datacenter, m.Name, false); err != nil && f.cfg.Context.Err() == nil {
			f.cfg.Log.Warn("failed to force-leave server from the WAN pool", "server", m.Name, "error", err)
		}
	})
}

// ForceLeaveWAN force-leaves a server from the WAN pool. A nil or stopped pool, or an unknown server, is not an error.
func ForceLeaveWAN(ctx context.Context, wan *gossip.Pool, datacenter, server string, prune bool) error {
	if wan == nil {
		return nil
	}
	err := ForceLeave(ctx, wan, server+"."+datacenter, prune)
	if errors.Is(err, gossip.ErrNoMember) || errors.Is(err, gossip.ErrNotRunning) {
		return nil
	}
	return err
}

// ForceLeave force-leaves a member, matching its name case-insensitively.
func ForceLeave(ctx context.Context, pool *gossip.Pool, name string, prune bool) error {
	return pool.ForceLeave(ctx, MemberName(pool, name), prune)
}

// MemberName returns a name in the letter case that the pool lists, or unchanged if it is unknown.
func MemberName(pool *gossip.Pool, name string) string {
	for _, m := range pool.MembersNamed(name) {
		name = m.Name
	}
	return name
}

// ForceLeaveTimeout limits a background force-leave.
const ForceLeaveTimeout = 15 * time.Second
