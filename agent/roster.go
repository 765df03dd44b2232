package agent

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

	"lictor/gossip"
	"lictor/internal/rpc"
)

// A roster is the servers of a datacenter that gossip takes for alive, in the order in which this agent prefers them:
// near ones first, and among those of one distance each agent in an order of its own, so that many agents spread evenly
// over the servers and only few of them move when a server comes or goes.
type roster struct {
	self       string // id of this agent
	distance   func(name string) time.Duration
	datacenter string                // of the servers; "" is this agent's own
	prove      func(rpc.Target) bool // finds out whether a server that was out of reach is there
	informed   func(rpc.Target) bool // finds out whether a server that knew no leader knows one
	proofs     proofs

	mu      sync.Mutex               // guards what follows, and replacing list
	alive   map[string]gossip.Member // by name: the servers
	failed  map[string]*failure      // by id: who was out of reach, and has not shown since that it is there
	adrift  map[string]*failure      // by id: who knew no leader, or as a neighbour no way to a datacenter
	emptied time.Time                // when the last server went, if there was one and is none
	changed chan struct{}            // closed at the next change
	list    atomic.Pointer[[]rpc.Target]
}

// How long a server that was out of reach comes last before it is asked whether it is there again. Each time it is twice as long, as
// there are servers that gossip reaches and calls do not.
const (
	shunned     = 5 * time.Second
	shunnedMost = 2 * time.Minute
)

// adriftFor is how long a server comes after others because it knew no leader, or no way, before it is asked whether it knows a leader: it
// alone may be cut off.
const adriftFor = 2 * time.Minute

// A failure is when a server was last of no use, and how long it is left alone for that.
type failure struct {
	at    time.Time
	rest  time.Duration
	retry *time.Timer
}

func newRoster(self string, distance func(name string) time.Duration) *roster {
	r := &roster{self: self, distance: distance, alive: map[string]gossip.Member{}, failed: map[string]*failure{}, adrift: map[string]*failure{}, changed: make(chan struct{})}
	r.proofs.servers = map[string]*proof{}
	r.list.Store(new([]rpc.Target))
	return r
}

// set learns of all members of the LAN pool at once, and returns the servers that are gone from the roster.
func (r *roster) set(members []gossip.Member) (gone []rpc.Target) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := maps.Clone(r.alive)
	clear(r.alive)
	for _, m := range members {
		if _, was := before[m.Name]; serves(m) || was && m.Status == gossip.StatusLeaving { // note will be told
			r.alive[m.Name] = m
		}
	}
	return r.rank()
}

// note learns of a change of one member, and returns the servers that are gone from the roster.
func (r *roster) note(e gossip.Event) (gone []rpc.Target) {
	m, here := e.Member, e.Type == gossip.MemberJoin || e.Type == gossip.MemberUpdate
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, was := r.alive[m.Name]; !was && !serves(m) {
		return nil
	}
	delete(r.alive, m.Name)
	if here && serves(m) {
		r.alive[m.Name] = m
	}
	return r.rank()
}

// serves tells whether a member is a server that can be asked.
func serves(m gossip.Member) bool {
	return m.Ours && m.Meta.Server && m.Status == gossip.StatusAlive
}

// rank orders the servers. The caller holds mu.
func (r *roster) rank() (gone []rpc.Target) {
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
			forgive(r.failed, t.ID)
			forgive(r.adrift, t.ID)
		}
	}
	r.wake()
	return gone
}

// target is where a server of this roster answers calls.
func (r *roster) target(m gossip.Member) rpc.Target {
	t := targetOf(m)
	t.Datacenter = r.datacenter
	return t
}

// targetOf is where a server answers calls.
func targetOf(m gossip.Member) rpc.Target {
	return rpc.Target{ID: m.Meta.ID, Address: net.JoinHostPort(m.Addr.String(), strconv.Itoa(m.Meta.Ports.Server))}
}

// wake tells who waits for a change. The caller holds mu.
func (r *roster) wake() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// next is closed when the servers, or what is known of them, change.
func (r *roster) next() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// stir wakes all who wait for a change, because one is known that the roster does not hold: who leads. That others had no leader is
// over with it, as in every election.
func (r *roster) stir() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.adrift {
		forgive(r.adrift, id)
	}
	r.wake()
}

// shun puts a server last until it has shown that it is there: it was out of reach. So nobody who wants something else has to find out.
func (r *roster) shun(id string) { r.blame(r.failed, id, shunned, r.prove) }

// pass puts a server behind others for a while: it knew no leader, or no way to a datacenter. So nobody has to wait until it knows one.
func (r *roster) pass(id string) { r.blame(r.adrift, id, adriftFor, r.informed) }

// blame notes that a server was of no use. After some rest, and again after longer ones, prove finds out whether it still is.
func (r *roster) blame(all map[string]*failure, id string, rest time.Duration, prove func(rpc.Target) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := all[id]
	if f == nil {
		f = &failure{rest: rest}
		f.retry = time.AfterFunc(f.rest, func() { r.retry(all, id, f, prove) })
		all[id] = f
	}
	f.at = time.Now()
}

// retry forgives a server that is of use again, and comes back later if it is not.
func (r *roster) retry(all map[string]*failure, id string, f *failure, prove func(rpc.Target) bool) {
	t, ok := r.find(id)
	useful := !ok || prove(t)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case all[id] != f:
	case useful:
		delete(all, id)
	default:
		f.rest = min(2*f.rest, shunnedMost)
		f.retry.Reset(f.rest)
	}
}

// trust takes back that a server was out of reach.
func (r *roster) trust(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	forgive(r.failed, id)
}

// forgive forgets that a server was of no use. The caller holds mu.
func forgive(all map[string]*failure, id string) {
	if f := all[id]; f != nil {
		f.retry.Stop()
		delete(all, id)
	}
}

// isShunned tells whether a server was out of reach, and has not shown since that it is there.
func (r *roster) isShunned(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed[id] != nil
}

// isUseful tells whether a server is neither out of reach nor has lately known no leader.
func (r *roster) isUseful(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.useless(id).IsZero()
}

// deserted tells for how long there has been no server where there was one.
func (r *roster) deserted() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.emptied.IsZero() {
		return 0
	}
	return time.Since(r.emptied)
}

// all are the servers in the order of preference.
func (r *roster) all() []rpc.Target { return *r.list.Load() }

// find finds a server by its id.
func (r *roster) find(id string) (rpc.Target, bool) {
	for _, t := range r.all() {
		if t.ID == id {
			return t, true
		}
	}
	return rpc.Target{}, false
}

// best is the server to ask if any will do: the first that has not been of no use lately, or else the one of which that is longest ago.
func (r *roster) best() (rpc.Target, bool) {
	list := r.all()
	if len(list) == 0 {
		return rpc.Target{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.failed)+len(r.adrift) == 0 {
		return list[0], true
	}
	return slices.MinFunc(list, func(a, b rpc.Target) int { return r.useless(a.ID).Compare(r.useless(b.ID)) }), true
}

// useless is when a server was last out of reach or without a leader; zero if it is of use. The caller holds mu.
func (r *roster) useless(id string) time.Time {
	for _, all := range []map[string]*failure{r.failed, r.adrift} {
		if f := all[id]; f != nil {
			return f.at
		}
	}
	return time.Time{}
}
