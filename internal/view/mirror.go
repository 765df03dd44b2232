package view

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/coalesce"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A mirror is what an agent holds, that has not the state, of one query with one set of arguments for one reader. It is asked
// for anew by each plain read; for readers who wait, and for those who are content with what was last heard, it follows
// the result on a server. See follow.go.
type mirror struct {
	interest
	views   *Views
	key     key
	query   *query
	ask     Ask   // without ReadOptions and Have
	keySize int64 // bytes of key and ask that the views count
	used    atomic.Bool
	current atomic.Pointer[Result]
	phase   atomic.Int32
	good    atomic.Int64                 // when current was last known to be what servers have; see Views.clock
	expires atomic.Int64                 // of the reader's token; see Views.clock. 0: it has none
	touched atomic.Bool                  // by a reader of what was followed already, since its idleness was last looked at
	fetches [3]coalesce.Group[outcome]   // by consistency
	stream  atomic.Pointer[subscription] // nil unless one is open

	refusal   atomic.Pointer[refusal] // set only while current is nil; changed under mu
	verifying atomic.Bool             // see verify

	mu      sync.Mutex // guards what follows, replacing current, and changes of phase
	waiters int
	cancel  context.CancelFunc // ends the goroutine that follows; set while that runs
	idle    *time.Timer        // stops following
	turned  chan struct{}      // closed when the phase changes
	failed  error              // why following has ended or is broken
	gone    bool               // forgotten by the views
}

// The phases of a mirror.
const (
	apart      int32 = iota // it follows nothing
	connecting              // it has begun to follow
	live                    // it holds what the server has
	broken                  // it has lost the server, and looks for another one
)

// clock is the time since the views were made. It is never 0.
func (v *Views) clock() time.Duration { return max(1, time.Since(v.began)) }

// mirror finds the mirror of what is asked for, or makes it.
func (v *Views) mirror(known *query, h rpc.Header, args any) (*mirror, error) {
	if h.Datacenter == v.Datacenter {
		h.Datacenter = ""
	}
	k := key{known.name, h.Token, h.Datacenter, args}
	if found, ok := v.entries.Load(k); ok {
		m := found.(*mirror)
		if !m.used.Load() {
			m.used.Store(true)
		}
		return m, nil
	}
	b, err := known.ask(args)
	if err != nil {
		return nil, err
	}
	m := &mirror{views: v, key: k, query: known, turned: make(chan struct{})}
	m.ask = Ask{Header: h, Query: known.name, Args: b, Deltas: known.list != nil}
	for i := range m.fetches {
		m.fetches[i].Overlap, m.fetches[i].Spawn = true, v.spawn
	}
	m.keySize = k.size() + int64(len(k.az)+len(k.datacenter)+len(b))
	return v.add(k, m, m.keySize).(*mirror), nil
}

// asking is what is asked of a server by who holds a result, or nil.
func (m *mirror) asking(opts state.ReadOptions, had *Result) *Ask {
	q := m.ask
	q.ReadOptions = opts
	q.Subscribed = m.phase.Load() != apart || m.watchedUntil() > m.views.clock()
	if had != nil {
		q.Have, q.HaveRows = had.tag, had.list != nil
	}
	return &q
}

// take caches a response and returns the result for the caller, which is the cached one if that is newer. It returns
// errBehind if only a strict read can decide that.
func (m *mirror) take(p *Packed, rows *rowList, from basis) (*Result, error) {
	if p.Unchanged && from.result == nil {
		return nil, rpc.Errorf(rpc.Internal, "server reported %s as unchanged, but no result is cached", m.query.name)
	}
	r := m.current.Load()
	if p.Unchanged {
		r = from.result
	} else if r == nil || r.tag != p.Tag {
		var err error
		if r, err = m.decode(p, rows); err != nil {
			return nil, err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	held := m.current.Load()
	switch refused := m.refusal.Load(); {
	case refused != nil && !from.strict:
		return nil, errBehind
	case refused != nil && refused != from.refusal, held == nil && r.published:
		return r, nil // another request was refused meanwhile, so r must not enter the cache
	case held == nil:
	case r.published || r.tag == held.tag:
		m.revalidate(held, p, from)
		return held, nil
	case r.tag.Server == held.tag.Server && r.tag.Seq < held.tag.Seq:
		return held, nil
	case from.supersedes(held) || !r.precedes(held):
	case r.same(held): // r's tag lets its server respond with deltas
		r.served = held.served
		r.applied.Store(held.applied.Load())
	case from.strict:
		return held, nil
	default:
		return nil, errBehind
	}
	m.refusal.Store(nil)
	m.replace(held, r, len(p.Body))
	m.vouch(p, from.strict)
	return r, nil
}

// decode returns the result in a response. rows is nil unless the response has a Delta.
func (m *mirror) decode(p *Packed, rows *rowList) (r *Result, err error) {
	r = &Result{meter: meter{views: m.views}, list: rows, index: max(p.Index, 1), served: max(p.Index, 1), tag: p.Tag,
		changed: make(chan struct{}), query: m.query, mirror: m}
	r.applied.Store(p.Applied)
	if rows == nil {
		r.value, err = m.query.decode(p.Body)
	}
	return r, err
}

// revalidate records a response that brought no new result. The caller holds m.mu.
func (m *mirror) revalidate(held *Result, p *Packed, from basis) {
	if held.tag == p.Tag && (p.Applied > held.applied.Load() || from.supersedes(held)) {
		held.applied.Store(p.Applied)
	}
	m.vouch(p, from.strict)
}

// vouch notes that what is held was right when a server said so.
func (m *mirror) vouch(p *Packed, strict bool) {
	at := m.views.clock()
	if p.Left == 0 {
		m.expires.Store(0)
	} else {
		m.expires.Store(int64(at + p.Left))
	}
	if strict {
		m.good.Store(int64(at))
	} else {
		m.good.Store(max(m.good.Load(), int64(at-p.LastContact)))
	}
}

// left is how long the reader's token still has; 0 if it has no end.
func (m *mirror) left() time.Duration {
	end := time.Duration(m.expires.Load())
	if end == 0 {
		return 0
	}
	return max(1, end-m.views.clock())
}

// replace makes r the current result, with an index that continues that of the one before it. The caller holds m.mu.
func (m *mirror) replace(old, r *Result, size int) {
	if old != nil {
		r.succeed(old, m.waiters > 0)
		r.remember(old)
	}
	if m.gone {
		r.release()
	}
	r.published = true
	m.current.Store(r)
	if old != nil {
		old.release()
		if r.changed != old.changed {
			close(old.changed)
		}
	}
	r.count(size + r.historySize())
	r.recount()
}

// succeed is follow for results from servers: of the one before r it knows what the server said its index was. Where
// that has gone back, as after a restore or on a server that looks at less, the index moves if the answer has. So it does
// for waiters when two results have one index: the token's permissions may have changed in between.
func (r *Result) succeed(old *Result, waited bool) {
	still := r.served == old.served && !waited
	if r.served <= old.index && !still || waited && r.served > old.index {
		still = r.same(old)
	}
	switch {
	case still:
		r.index, r.changed = old.index, old.changed
	case r.served <= old.index:
		r.index = old.index + 1
	}
}

// shows tells whether r is what readers of what is followed are given.
func (m *mirror) shows(r *Result) bool { return m.phase.Load() >= live && m.current.Load() == r }

// unused tells whether nobody has asked since it was last called.
func (m *mirror) unused() bool { return !m.used.Swap(false) }

// forget drops the mirror from the views, unless somebody waits on it or reads what it follows.
func (m *mirror) forget() bool {
	if !m.mu.TryLock() {
		return false // in use
	}
	defer m.mu.Unlock()
	if m.waiters > 0 || m.gone || m.cancel != nil && m.touched.Load() {
		return false
	}
	m.halt(nil)
	m.gone = true
	m.views.Counts.Dropped.Inc()
	if r := m.current.Load(); r != nil {
		r.release()
	}
	m.views.drop(m.key, m.keySize)
	return true
}

func (m *mirror) footprint() int64 {
	if r := m.current.Load(); r != nil {
		return m.keySize + r.bytes()
	}
	return m.keySize
}
