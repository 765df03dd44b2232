package router

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"lictor/catalog/coordinate"
	"lictor/gossip"
	"lictor/internal/rpc"
)

// ServerList is the servers of a datacenter that gossip takes for alive, in the order in which this agent prefers them:
// near ones first, and among those of one distance each agent in an order of its own, so that many agents spread evenly
// over the servers and only few of them move when a server comes or goes.
type ServerList struct {
	self        string // id of this agent
	distance    func(name string) time.Duration
	datacenter  string                // of the servers; "" is this agent's own
	probeAlive  func(rpc.Target) bool // finds out whether a server that was out of reach is there
	probeLeader func(rpc.Target) bool // finds out whether a server that knew no leader knows one
	probes      probeCache

	mu          sync.Mutex               // guards what follows, and replacing list
	alive       map[string]gossip.Member // by name: the servers
	unreachable map[string]*failure      // by id: who was out of reach, and has not shown since that it is there
	leaderless  map[string]*failure      // by id: who knew no leader, or as a neighbour no way to a datacenter
	emptied     time.Time                // when the last server went, if there was one and is none
	changed     chan struct{}            // closed at the next change
	list        atomic.Pointer[[]rpc.Target]
}

// How long a server that was out of reach comes last before it is asked whether it is there again. Each time it is twice as long, as
// there are servers that gossip reaches and calls do not.
const (
	minReprobeDelay = 5 * time.Second
	maxReprobeDelay = 2 * time.Minute
)

// leaderlessDelay is how long a server comes after others because it knew no leader, or no way, before it is asked whether it knows a leader: it
// alone may be cut off.
const leaderlessDelay = 2 * time.Minute

// A failure is when a server was last of no use, and how long it is left alone for that.
type failure struct {
	at    time.Time
	delay time.Duration
	retry *time.Timer
}

func newServerList(self string, distance func(name string) time.Duration) *ServerList {
	r := &ServerList{self: self, distance: distance, alive: map[string]gossip.Member{}, unreachable: map[string]*failure{}, leaderless: map[string]*failure{}, changed: make(chan struct{})}
	r.probes.servers = map[string]*probe{}
	r.list.Store(new([]rpc.Target))
	return r
}

// Set learns of all members of the LAN pool at once, and returns the servers that are gone from the roster.
func (r *ServerList) Set(members []gossip.Member) (gone []rpc.Target) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := maps.Clone(r.alive)
	clear(r.alive)
	for _, m := range members {
		if _, was := before[m.Name]; IsLiveServer(m) || was && m.Status == gossip.StatusLeaving { // note will be told
			r.alive[m.Name] = m
		}
	}
	return r.rank()
}

// Update learns of a change of one member, and returns the servers that are gone from the roster.
func (r *ServerList) Update(e gossip.Event) (gone []rpc.Target) {
	m, here := e.Member, e.Type == gossip.MemberJoin || e.Type == gossip.MemberUpdate
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, was := r.alive[m.Name]; !was && !IsLiveServer(m) {
		return nil
	}
	delete(r.alive, m.Name)
	if here && IsLiveServer(m) {
		r.alive[m.Name] = m
	}
	return r.rank()
}

// IsLiveServer tells whether a member is a server that can be asked.
func IsLiveServer(m gossip.Member) bool {
	return m.Ours && m.Meta.Server && m.Status == gossip.StatusAlive
}

// rank orders the servers. The caller holds mu.
func (r *ServerList) rank() (gone []rpc.Target) {
	type ranked struct {
		rpc.Target
		distance time.Duration
		order    uint64
	}
	var all []ranked
	for name, m := range r.alive {
		order := sha256.Sum256([]byte(r.self + m.Meta.ID))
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
	r.emptied = time.Time{}
	if len(now) == 0 {
		r.emptied = time.Now()
	}
	for _, t := range old {
		if !slices.Contains(now, t) {
			gone = append(gone, t)
			clearFailure(r.unreachable, t.ID)
			clearFailure(r.leaderless, t.ID)
		}
	}
	r.wake()
	return gone
}

// target is where a server of this roster answers calls.
func (r *ServerList) target(m gossip.Member) rpc.Target {
	t := TargetOf(m)
	t.Datacenter = r.datacenter
	return t
}

// TargetOf is where a server answers calls.
func TargetOf(m gossip.Member) rpc.Target {
	return rpc.Target{ID: m.Meta.ID, Address: net.JoinHostPort(m.Addr.String(), strconv.Itoa(m.Meta.Ports.Server))}
}

// wake tells who waits for a change. The caller holds mu.
func (r *ServerList) wake() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// Changed is closed when the servers, or what is known of them, change.
func (r *ServerList) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// LeaderChanged wakes all who wait for a change, because one is known that the roster does not hold: who leads. That others had no leader is
// over with it, as in every election.
func (r *ServerList) LeaderChanged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.leaderless {
		clearFailure(r.leaderless, id)
	}
	r.wake()
}

// markUnreachable puts a server last until it has shown that it is there: it was out of reach. So nobody who wants something else has to find out.
func (r *ServerList) markUnreachable(id string) {
	r.markFailed(r.unreachable, id, minReprobeDelay, r.probeAlive)
}

// MarkLeaderless puts a server behind others for a while: it knew no leader, or no way to a datacenter. So nobody has to wait until it knows one.
func (r *ServerList) MarkLeaderless(id string) {
	r.markFailed(r.leaderless, id, leaderlessDelay, r.probeLeader)
}

// markFailed notes that a server was of no use. After some rest, and again after longer ones, prove finds out whether it still is.
func (r *ServerList) markFailed(all map[string]*failure, id string, rest time.Duration, prove func(rpc.Target) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := all[id]
	if f == nil {
		f = &failure{delay: rest}
		f.retry = time.AfterFunc(f.delay, func() { r.reprobe(all, id, f, prove) })
		all[id] = f
	}
	f.at = time.Now()
}

// reprobe forgives a server that is of use again, and comes back later if it is not.
func (r *ServerList) reprobe(all map[string]*failure, id string, f *failure, prove func(rpc.Target) bool) {
	t, ok := r.Find(id)
	useful := !ok || prove(t)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case all[id] != f:
	case useful:
		delete(all, id)
	default:
		f.delay = min(2*f.delay, maxReprobeDelay)
		f.retry.Reset(f.delay)
	}
}

// MarkHealthy takes back that a server was out of reach.
func (r *ServerList) MarkHealthy(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	clearFailure(r.unreachable, id)
}

// clearFailure forgets that a server was of no use. The caller holds mu.
func clearFailure(all map[string]*failure, id string) {
	if f := all[id]; f != nil {
		f.retry.Stop()
		delete(all, id)
	}
}

// isUnreachable tells whether a server was out of reach, and has not shown since that it is there.
func (r *ServerList) isUnreachable(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unreachable[id] != nil
}

// IsHealthy tells whether a server is neither out of reach nor has lately known no leader.
func (r *ServerList) IsHealthy(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastFailure(id).IsZero()
}

// emptyFor tells for how long there has been no server where there was one.
func (r *ServerList) emptyFor() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.emptied.IsZero() {
		return 0
	}
	return time.Since(r.emptied)
}

// All are the servers in the order of preference.
func (r *ServerList) All() []rpc.Target { return *r.list.Load() }

// Find finds a server by its id.
func (r *ServerList) Find(id string) (rpc.Target, bool) {
	for _, t := range r.All() {
		if t.ID == id {
			return t, true
		}
	}
	return rpc.Target{}, false
}

// Best is the server to ask if any will do: the first that has not been of no use lately, or else the one of which that is longest ago.
func (r *ServerList) Best() (rpc.Target, bool) {
	list := r.All()
	if len(list) == 0 {
		return rpc.Target{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unreachable)+len(r.leaderless) == 0 {
		return list[0], true
	}
	return slices.MinFunc(list, func(a, b rpc.Target) int { return r.lastFailure(a.ID).Compare(r.lastFailure(b.ID)) }), true
}

// lastFailure is when a server was last out of reach or without a leader; zero if it is of use. The caller holds mu.
func (r *ServerList) lastFailure(id string) time.Time {
	for _, all := range []map[string]*failure{r.unreachable, r.leaderless} {
		if f := all[id]; f != nil {
			return f.at
		}
	}
	return time.Time{}
}

// Distance is how far a member is from this agent, as far as that is known.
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
