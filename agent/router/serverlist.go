package router

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"lictor/catalog/coordinate"
	"lictor/gossip"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

// ServerList holds a datacenter's live servers, nearest first. Rendezvous hashing breaks ties, so agents spread evenly and few
// of them move when a server joins or leaves.
//
// Consul servers are listed only while the datacenter has no Lictor server, live or failed. After a cutover their data is outdated.
type ServerList struct {
	self         string // this agent's node ID
	distance     func(name string) time.Duration
	datacenter   string                // "" for the local datacenter
	allowsConsul bool                  // false in a server's lists of its own datacenter
	probeAlive   func(rpc.Target) bool // rechecks an unreachable server
	probeLeader  func(rpc.Target) bool // rechecks a leaderless server
	probes       probeCache
	outage       *outage // nil on servers
	dials        *dialReporter

	mu          sync.Mutex               // guards the fields below and writes to list
	alive       map[string]gossip.Member // by node name
	lictor      map[string]bool          // names of the Lictor servers that have not left
	unreachable map[string]*failure      // by node ID
	leaderless  map[string]*failure      // by node ID; includes relays with no route to a datacenter
	stalled     map[string]*failure      // by node ID; unlike leaderless, not cleared by a leader change
	emptied     time.Time                // when the list became empty; zero otherwise
	changed     chan struct{}            // closed at the next change
	list        atomic.Pointer[[]rpc.Target]
}

// Delay before an unreachable server is probed again. It doubles each time, because gossip may reach a server that RPC cannot.
const (
	minReprobeDelay = 5 * time.Second
	maxReprobeDelay = 2 * time.Minute
)

// leaderlessDelay is how long a server with no leader or route is deprioritized before a recheck. It may be the only one
// partitioned.
const leaderlessDelay = 2 * time.Minute

// stalledDelay is how long a stalled server is deprioritized before the first recheck.
const stalledDelay = 30 * time.Second

// failure records a server's latest failure and its probe backoff.
type failure struct {
	at      time.Time
	backoff retry.Backoff
	timer   *time.Timer
}

func newServerList(self string, distance func(name string) time.Duration) *ServerList {
	r := &ServerList{self: self, distance: distance, alive: map[string]gossip.Member{}, lictor: map[string]bool{},
		unreachable: map[string]*failure{}, leaderless: map[string]*failure{}, stalled: map[string]*failure{}, changed: make(chan struct{})}
	r.probes.servers = map[string]*probe{}
	r.list.Store(new([]rpc.Target))
	return r
}

// Set replaces the list from a pool's members and returns the removed servers.
func (r *ServerList) Set(members []gossip.Member) (removed []rpc.Target) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := maps.Clone(r.alive)
	clear(r.alive)
	clear(r.lictor)
	for _, m := range members {
		r.noteProduct(m, false)
		if _, listed := before[m.Name]; r.isUsable(m) || listed && m.Status == gossip.StatusLeaving { // Update will get the leave event
			r.alive[m.Name] = m
		}
	}
	return r.rank()
}

// Update applies a gossip event and returns the removed servers.
func (r *ServerList) Update(e gossip.Event) (removed []rpc.Target) {
	m, present := e.Member, e.Type == gossip.MemberJoin || e.Type == gossip.MemberUpdate
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, listed := r.alive[m.Name]; !listed && !r.lictor[m.Name] && !m.IsServer() {
		return nil
	}
	r.noteProduct(m, e.Type == gossip.MemberLeave || e.Type == gossip.MemberReap)
	delete(r.alive, m.Name)
	if present && r.isUsable(m) {
		r.alive[m.Name] = m
	}
	return r.rank()
}

// noteProduct records whether m is a Lictor server that has not left. The caller holds mu.
func (r *ServerList) noteProduct(m gossip.Member, gone bool) {
	delete(r.lictor, m.Name)
	if m.IsServer() && !m.ConsulServer && !gone && m.Status != gossip.StatusLeft {
		r.lictor[m.Name] = true
	}
}

func (r *ServerList) isUsable(m gossip.Member) bool {
	return IsLiveServer(m) || r.allowsConsul && m.ConsulServer && m.Status == gossip.StatusAlive
}

// IsLiveServer reports whether m is a live Lictor server.
func IsLiveServer(m gossip.Member) bool {
	return m.Recognized && m.Meta.Server && m.Status == gossip.StatusAlive
}

// rank orders the servers. The caller holds mu.
func (r *ServerList) rank() (removed []rpc.Target) {
	type ranked struct {
		rpc.Target
		distance time.Duration
		order    uint64
	}
	var all []ranked
	for name, m := range r.alive {
		if m.ConsulServer && len(r.lictor) > 0 {
			continue
		}
		order := sha256.Sum256([]byte(r.self + m.Meta.ID))
		r.dials.add(r.target(m), name)
		all = append(all, ranked{r.target(m), r.distance(name).Truncate(time.Millisecond), binary.BigEndian.Uint64(order[:])})
	}
	slices.SortFunc(all, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(a.distance, b.distance), cmp.Compare(a.order, b.order), cmp.Compare(a.ID, b.ID))
	})
	now := make([]rpc.Target, len(all))
	for i := range all {
		now[i] = all[i].Target
	}
	old := *r.list.Swap(&now)
	if slices.Equal(old, now) {
		return nil
	}
	if !containsAll(old, now) {
		r.outage.end()
	}
	r.emptied = time.Time{}
	if len(now) == 0 {
		r.emptied = time.Now()
	}
	for _, t := range old {
		if !slices.Contains(now, t) {
			removed = append(removed, t)
			r.dials.remove(t)
			clearFailure(r.unreachable, t.ID)
			clearFailure(r.leaderless, t.ID)
			clearFailure(r.stalled, t.ID)
		}
	}
	r.notifyWaiters()
	return removed
}

// target returns the RPC target of m in this list's datacenter.
func (r *ServerList) target(m gossip.Member) rpc.Target {
	t := TargetOf(m)
	if r.datacenter != "" && r.allowsConsul { // a server's list of another datacenter
		t = RemoteTargetOf(m)
	}
	if t.Datacenter = r.datacenter; m.ConsulServer {
		version, _, _ := strings.Cut(m.Meta.Build, ":")
		t.ConsulVersion = cmp.Or(version, "unknown")
	}
	return t
}

// TargetOf returns the target of a server for Lictor's RPC protocol.
func TargetOf(m gossip.Member) rpc.Target {
	return rpc.Target{ID: m.Meta.ID, Address: net.JoinHostPort(m.Addr.String(), strconv.Itoa(m.Meta.Ports.Server))}
}

// RemoteTargetOf is TargetOf for a WAN member of another datacenter.
func RemoteTargetOf(m gossip.Member) rpc.Target {
	t := TargetOf(m)
	t.Datacenter, t.Node = m.Meta.Datacenter, strings.TrimSuffix(m.Name, "."+m.Meta.Datacenter)
	return t
}

// notifyWaiters notifies waiters. The caller holds mu.
func (r *ServerList) notifyWaiters() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// Changed returns a channel that is closed at the next server list or leader change.
func (r *ServerList) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// LeaderChanged notifies waiters and clears the leaderless marks of the servers that are known to have a leader. It rechecks the
// others: every election causes such marks, but a partitioned server must keep its own.
func (r *ServerList) LeaderChanged(withLeader ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range withLeader {
		clearFailure(r.leaderless, id)
	}
	for _, f := range r.leaderless {
		f.backoff = retry.Backoff{Min: MaxBackoff, Max: maxReprobeDelay}
		f.timer.Reset(f.backoff.Next())
	}
	r.notifyWaiters()
}

// markUnreachable deprioritizes a server until a background probe succeeds.
func (r *ServerList) markUnreachable(id string) {
	r.markFailed(r.unreachable, id, minReprobeDelay, r.probeAlive)
}

// MarkLeaderless deprioritizes a server that has no leader or no route to a datacenter.
func (r *ServerList) MarkLeaderless(id string) {
	r.markFailed(r.leaderless, id, leaderlessDelay, r.probeLeader)
}

// markStalled deprioritizes a server that has stopped applying the log, until a probe finds that it has recovered.
func (r *ServerList) markStalled(id string) {
	r.markFailed(r.stalled, id, stalledDelay, r.probeLeader)
}

// markFailed records a failure and schedules a probe.
func (r *ServerList) markFailed(all map[string]*failure, id string, delay time.Duration, check func(rpc.Target) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := all[id]
	if f == nil {
		f = &failure{backoff: retry.Backoff{Min: delay, Max: maxReprobeDelay}}
		f.timer = time.AfterFunc(f.backoff.Next(), func() { r.reprobe(all, id, f, check) })
		all[id] = f
	}
	f.at = time.Now()
}

// reprobe clears the failure if the server has recovered, and otherwise backs off.
func (r *ServerList) reprobe(all map[string]*failure, id string, f *failure, check func(rpc.Target) bool) {
	t, ok := r.Find(id)
	recovered := !ok || check(t)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case all[id] != f:
	case recovered:
		delete(all, id)
	default:
		f.timer.Reset(f.backoff.Next())
	}
}

// MarkHealthy clears the unreachable mark of a server that has responded.
func (r *ServerList) MarkHealthy(id string) {
	r.outage.end()
	r.mu.Lock()
	defer r.mu.Unlock()
	clearFailure(r.unreachable, id)
}

// clearFailure removes a failure and cancels its probe. The caller holds mu.
func clearFailure(all map[string]*failure, id string) {
	if f := all[id]; f != nil {
		f.timer.Stop()
		delete(all, id)
	}
}

// isUnreachable reports whether a server is marked unreachable.
func (r *ServerList) isUnreachable(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unreachable[id] != nil
}

// IsHealthy reports whether a server is not marked unreachable, leaderless or stalled.
func (r *ServerList) IsHealthy(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastFailure(id).IsZero()
}

// emptyFor returns the time since the last server was removed, or 0.
func (r *ServerList) emptyFor() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.emptied.IsZero() {
		return 0
	}
	return time.Since(r.emptied)
}

// All returns the servers in order of preference.
func (r *ServerList) All() []rpc.Target { return *r.list.Load() }

// RunsConsul reports whether the listed servers are Consul's.
func (r *ServerList) RunsConsul() bool { return slices.ContainsFunc(r.All(), rpc.Target.IsConsul) }

// Find looks up a server by node ID.
func (r *ServerList) Find(id string) (rpc.Target, bool) {
	for _, t := range r.All() {
		if t.ID == id {
			return t, true
		}
	}
	return rpc.Target{}, false
}

// Best returns the first healthy server, or else the one whose failure is oldest.
func (r *ServerList) Best() (rpc.Target, bool) {
	list := r.All()
	if len(list) == 0 {
		return rpc.Target{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unreachable)+len(r.leaderless)+len(r.stalled) == 0 {
		return list[0], true
	}
	return slices.MinFunc(list, r.compareFailures), true
}

// BestUntried is Best for a request that tries each server once. It prefers a server without a leader to an unreachable one, because
// that serves stale reads.
func (r *ServerList) BestUntried(tried []rpc.Target) (best rpc.Target, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.All() {
		if slices.Contains(tried, t) {
			continue
		}
		down, bestDown := r.unreachable[t.ID] != nil, r.unreachable[best.ID] != nil
		if !found || (bestDown && !down) || (bestDown == down && r.compareFailures(t, best) < 0) {
			best, found = t, true
		}
	}
	return best, found
}

// compareFailures orders healthy servers first, and then those whose failure is oldest. The caller holds mu.
func (r *ServerList) compareFailures(a, b rpc.Target) int {
	return r.lastFailure(a.ID).Compare(r.lastFailure(b.ID))
}

// lastFailure returns the zero time for a healthy server. The caller holds mu.
func (r *ServerList) lastFailure(id string) time.Time {
	for _, all := range []map[string]*failure{r.unreachable, r.stalled, r.leaderless} {
		if f := all[id]; f != nil {
			return f.at
		}
	}
	return time.Time{}
}

// Distance returns a function that estimates the round-trip time to a member of pool, or 0 if unknown.
func Distance(pool *gossip.Pool) func(name string) time.Duration {
	return func(name string) time.Duration {
		own, err := pool.Coordinate()
		if err != nil {
			return 0
		}
		other, ok := pool.CachedCoordinate(name)
		if !ok {
			return 0
		}
		from, to := coordinate.Coordinate(own), coordinate.Coordinate(other)
		return from.Distance(&to)
	}
}
