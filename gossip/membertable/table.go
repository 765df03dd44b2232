// Package membertable indexes serf's members by name, node ID and address, because serf can only copy them all.
package membertable

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/serf/serf"
)

// Traits are the facts in a member's tags that the table indexes or counts.
type Traits struct {
	ID                  string
	Server              bool
	Client              bool
	ClusterRegistration bool
}

// A Table is maintained by serf's events. Serf sends no event when a member starts or stops leaving, so the table lists such a
// member as alive. It is empty before Start, keeps its content after Stop, and is safe for concurrent use.
type Table struct {
	traitsOf func(serf.Member) Traits
	source   atomic.Pointer[source] // nil before Start

	serversChanged atomic.Bool
	leaveSeen      atomic.Bool

	mu          sync.Mutex // guards the fields below
	members     map[string]entry
	index       map[indexKey][]string // sorted member names
	registering map[string]bool       // names of the members with cluster_registration
	counts      Counts
	sequence    uint64 // the highest lastAlive
}

// A source is the serf whose events the table applies.
type source struct {
	serf   *serf.Serf
	in     chan serf.Event // serf's events, and the barriers of readers
	done   chan struct{}   // closed when run returns
	cancel context.CancelFunc
}

type entry struct {
	serf.Member
	server    bool
	lastAlive uint64 // see LastAlive
}

// An indexKey has exactly one field set.
type indexKey struct{ foldedName, id, addr string }

// A barrier is closed once the events that were queued before it are applied.
type barrier chan struct{}

func (barrier) EventType() serf.EventType { return serf.EventQuery }

func (barrier) String() string { return "barrier" }

// New returns an empty table. traitsOf must depend only on the member's tags.
func New(traitsOf func(serf.Member) Traits) *Table {
	return &Table{
		traitsOf:    traitsOf,
		members:     map[string]entry{},
		index:       map[indexKey][]string{},
		registering: map[string]bool{},
	}
}

// Start applies the events that s sends to in, until Stop. Until s shuts down, it also forwards them to each channel in
// next. The readers of those channels must not query the table, because it may be waiting for them.
func (t *Table) Start(s *serf.Serf, in chan serf.Event, next ...chan<- serf.Event) {
	ctx, cancel := context.WithCancel(context.Background())
	src := &source{serf: s, in: in, done: make(chan struct{}), cancel: cancel}
	go t.run(ctx, src, next)
	t.source.Store(src)
}

// Stop ends the goroutine of a started table and waits for it. Serf must have shut down. Stop may be called repeatedly.
func (t *Table) Stop() {
	src := t.source.Load()
	src.cancel()
	<-src.done
}

// Clear empties a stopped table, which may then be started again. It returns the event that reaps the members.
func (t *Table) Clear() serf.MemberEvent {
	reap := serf.MemberEvent{Type: serf.EventMemberReap}
	t.mu.Lock()
	for _, e := range t.members {
		reap.Members = append(reap.Members, e.Member)
	}
	t.mu.Unlock()
	t.apply(reap)
	return reap
}

// Sync waits until the table has applied every event that serf has sent so far. Every query calls it first.
func (t *Table) Sync() {
	src := t.source.Load()
	if src == nil || src.serf.State() == serf.SerfShutdown {
		return
	}
	applied := make(barrier)
	select {
	case src.in <- applied:
	case <-src.done:
	}
	select {
	case <-applied:
	case <-src.done:
	}
}

func (t *Table) run(ctx context.Context, src *source, next []chan<- serf.Event) {
	defer close(src.done)
	for {
		var event serf.Event
		select {
		case event = <-src.in:
		case <-ctx.Done():
			return
		}
		switch e := event.(type) {
		case barrier:
			close(e)
			continue
		case serf.MemberEvent:
			t.apply(e)
		}
		for _, out := range next {
			select {
			case out <- event:
			case <-src.serf.ShutdownCh():
			}
		}
	}
}

func (t *Table) apply(e serf.MemberEvent) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range e.Members {
		old, known := t.members[m.Name]
		if known {
			delete(t.members, m.Name)
			t.reindex(old.Member, t.traitsOf(old.Member), -1)
		}
		if e.Type == serf.EventMemberReap {
			continue
		}
		if m.Status == serf.StatusLeaving {
			m.Status = serf.StatusAlive
			t.leaveSeen.Store(true)
		}
		traits, lastAlive := t.traitsOf(m), old.lastAlive
		if m.Status == serf.StatusAlive || old.Status == serf.StatusAlive {
			t.sequence++
			lastAlive = t.sequence
		}
		t.members[m.Name] = entry{Member: m, server: traits.Server, lastAlive: lastAlive}
		t.reindex(m, traits, +1)
	}
}

// reindex adds a member to the indexes and counts if delta is +1, and removes it if delta is -1. The caller holds mu.
func (t *Table) reindex(m serf.Member, traits Traits, delta int) {
	addr, _ := netip.AddrFromSlice(m.Addr)
	for _, key := range []indexKey{{foldedName: strings.ToLower(m.Name)}, {id: traits.ID}, {addr: addr.Unmap().String()}} {
		names := t.index[key]
		switch at, _ := slices.BinarySearch(names, m.Name); {
		case key == indexKey{}:
		case delta > 0:
			t.index[key] = slices.Insert(names, at, m.Name)
		case len(names) > 1:
			t.index[key] = slices.Delete(names, at, at+1)
		default:
			delete(t.index, key)
		}
	}
	if delta > 0 && traits.ClusterRegistration {
		t.registering[m.Name] = true
	} else {
		delete(t.registering, m.Name)
	}
	count := func(n *int, matches bool) {
		if matches {
			*n += delta
		}
	}
	live := m.Status == serf.StatusAlive
	count(&t.counts.Live, live)
	count(&t.counts.LiveClients, live && traits.Client)
	if traits.Server {
		t.serversChanged.Store(true)
	}
}

// NoteIntent records that serf has processed a join or leave intent for a member.
func (t *Table) NoteIntent(name string, leave bool) {
	if leave {
		t.leaveSeen.Store(true)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.members[name].server {
		t.serversChanged.Store(true)
	}
}

// NotePushPull records that serf has merged another member's state, which holds an intent for every member.
func (t *Table) NotePushPull() {
	t.leaveSeen.Store(true)
	t.serversChanged.Store(true)
}

// TakeServersChanged reports whether a server may have changed since the previous call.
func (t *Table) TakeServersChanged() bool { return t.serversChanged.Swap(false) }

// TakeLeaveSeen reports whether a member may have started leaving since the previous call.
func (t *Table) TakeLeaveSeen() bool { return t.leaveSeen.Swap(false) }
