package agent

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"lictor/agent/config"
	"lictor/gossip"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
)

const (
	addressPollInterval = 2 * time.Second
	addressLogInterval  = time.Minute // between repetitions of a message
)

// NeedsAddress reports whether AwaitAddress would block.
func (a *Agent) NeedsAddress() bool { return a.detection.Wait != "" }

// AwaitAddress blocks until the host has an address to advertise. It fails when ctx ends, or after the time that retry_max allows
// for joining. Start also waits, but cannot be interrupted.
func (a *Agent) AwaitAddress(ctx context.Context) error {
	began := time.Now()
	var logged time.Time
	for a.NeedsAddress() {
		if time.Since(logged) >= addressLogInterval {
			a.Log.Warn("waiting for an address to advertise", "reason", a.detection.Wait)
			logged = time.Now()
		}
		if j := a.Cfg.Join; j.RetryMax > 0 && time.Since(began)/time.Duration(j.RetryMax) > j.RetryInterval {
			return fmt.Errorf("retry_max exceeded: %s", a.detection.Wait)
		}
		retry.Wait(ctx, nil, addressPollInterval)
		if err := ctx.Err(); err != nil {
			return err
		}
		loaded, err := a.Load() // also evaluates the address templates again
		if err != nil {
			return err
		}
		if loaded.Detection.Err != nil {
			return loaded.Detection.Err
		}
		a.detection = loaded.Detection
		a.setStartupConfig(loaded.Config)
		a.logWarnings(loaded)
	}
	return nil
}

// addressMonitor detects that other agents cannot use this agent's address. Only problem is shared between goroutines.
type addressMonitor struct {
	log      *slog.Logger
	watched  []netip.Addr // the advertise address, then the bind addresses
	members  func() []gossip.Member
	assigned map[netip.Addr]bool   // watched addresses that the host has had, which excludes NAT addresses
	fallback bool                  // loopback is advertised by default, and the host has had no other address
	problem  atomic.Pointer[error] // for readiness, which must not depend on the tracker
	tracker  *problem.Tracker
}

func newAddressMonitor(log *slog.Logger, e *config.Endpoints, fallback bool, members func() []gossip.Member) *addressMonitor {
	return &addressMonitor{log: log, watched: []netip.Addr{e.Advertise, e.Bind, e.SerfBindLAN.Addr()}, members: members,
		assigned: map[netip.Addr]bool{}, fallback: fallback}
}

// startAddressMonitor polls the host's addresses until the agent stops.
func (a *Agent) startAddressMonitor() error {
	a.address = newAddressMonitor(a.Log, &a.Cfg.Network.Endpoints, a.detection.Loopback, a.pools.lan.Members)
	a.address.tracker = a.Problems
	if a.transport.network != gossip.Sockets() {
		return nil // the agent does not use the host's addresses
	}
	a.tasks.Go(func() {
		for a.ctx.Err() == nil {
			if host, err := interfaceIPs(); err == nil { // a sandbox may deny the list
				a.address.observe(host)
			}
			retry.Wait(a.ctx, nil, a.tick.Next(addressPollInterval))
		}
	})
	return nil
}

func interfaceIPs() ([]netip.Addr, error) {
	addrs, err := net.InterfaceAddrs()
	var ips []netip.Addr
	for _, a := range addrs {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			ips = append(ips, prefix.Addr().Unmap())
		}
	}
	return ips, err
}

// onOtherHost reports whether addr is known to belong to another host.
func onOtherHost(addr netip.Addr) bool {
	if !addr.IsGlobalUnicast() {
		return false
	}
	host, err := interfaceIPs()
	return err == nil && !slices.Contains(host, addr)
}

// err returns the current problem, or nil.
func (m *addressMonitor) err() error {
	if p := m.problem.Load(); p != nil {
		return *p
	}
	return nil
}

// observe updates and reports the problem, given the host's current addresses.
func (m *addressMonitor) observe(host []netip.Addr) {
	if i := slices.IndexFunc(host, netip.Addr.IsGlobalUnicast); m.fallback && i >= 0 {
		m.fallback = false
		m.log.Warn("this agent advertises loopback although the host has a routable address: set advertise_addr and restart it before other hosts join",
			"address", host[i])
	}
	now := m.check(host)
	m.problem.Store(&now)
	m.tracker.Report(problem.AddressUnusable, "", now)
}

func (m *addressMonitor) check(host []netip.Addr) error {
	for _, addr := range m.watched {
		if slices.Contains(host, addr) {
			m.assigned[addr] = true
		} else if m.assigned[addr] {
			return fmt.Errorf("the agent's address %s is no longer assigned to this host: restore it, or restart the agent to advertise a new address", addr)
		}
	}
	remote := func(o gossip.Member) bool {
		return o.Status == gossip.StatusAlive && o.Addr.IsGlobalUnicast() && !slices.Contains(host, o.Addr)
	}
	if advertise := m.watched[0]; advertise.IsLoopback() && slices.ContainsFunc(m.members(), remote) {
		return fmt.Errorf("the agent advertises the loopback address %s to members on other hosts: restart it with a routable address", advertise)
	}
	return nil
}
