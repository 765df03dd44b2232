package view

import (
	"time"

	"lictor/internal/view/rowset"
)

// hotInterval is how soon a read must repeat for its entry to stay.
const hotInterval = time.Second

// A parkedResult replaces a remoteEntry between plain reads, in a fraction of the memory. It has all that a later read needs to order a
// response or to fall back. It is immutable, and whoever takes it out of Views.entries owns its content.
type parkedResult struct {
	id       any // the remoteID, which it shares with Views.entries
	query    *query
	content  *content
	argsHash uint64
	size     int64 // that of the entry, so that unparking evicts nothing
	lastUsed uint64

	index, serverIndex, applied uint64
	version                     Version
	confirmed, tokenExpiry      time.Duration
	shared                      bool
}

// park replaces the entry of a small result with a parkedResult, unless a second caller has received it. The first must no longer use it.
func (e *remoteEntry) park() {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.snapshot.Load().result
	fetching := e.verification != nil || e.freshness.refresh != nil
	if e.kept.Load() || e.rejected.Load() || e.evicted || fetching || r == nil || r.isVolatile() || r.content.bytes() >= rowset.LargeSize {
		return
	}
	e.evicted = true
	e.views.entries.Store(e.id, &parkedResult{
		id: e.id, query: e.query, content: r.content, argsHash: e.argsHash, lastUsed: e.lastUsed.Load(),
		size:  e.keySize + r.own.size.Swap(released),
		index: r.index, serverIndex: r.remote.serverIndex, applied: r.applied.Load(), version: r.version,
		confirmed: e.freshness.confirmed, tokenExpiry: e.freshness.tokenExpiry, shared: r.remote.shared,
	})
}

// keep prevents parking for good. It reports false if the entry has left the cache first.
func (e *remoteEntry) keep() bool {
	if !e.kept.Load() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.kept.Store(!e.evicted)
	}
	return e.kept.Load()
}

// unpark replaces p with e, which is new, and gives it p's result. It reports false if p has left the cache.
func (e *remoteEntry) unpark(p *parkedResult) bool {
	e.mu.Lock() // others wait in keep until there is a result
	defer e.mu.Unlock()
	v := e.views
	e.markUsed()
	if !v.entries.CompareAndSwap(e.id, p, e) {
		return false
	}
	v.bytes.Add(e.keySize - p.size)
	r := e.newResult(p.content, p.index, p.version, p.applied, remoteOrigin{serverIndex: p.serverIndex, shared: p.shared})
	e.store(r, nil)
	e.freshness.confirmed, e.freshness.tokenExpiry = p.confirmed, p.tokenExpiry
	e.kept.Store(v.clock()-p.confirmed < hotInterval)
	return true
}

func (p *parkedResult) priority() priority          { return priority{lastUsed: p.lastUsed} }
func (p *parkedResult) markUsed()                   {}
func (p *parkedResult) watchedUntil() time.Duration { return 0 }
func (p *parkedResult) footprint() int64            { return p.size + p.content.share() }

func (p *parkedResult) evict() bool {
	v := p.content.views
	if !v.entries.CompareAndDelete(p.id, p) {
		return false
	}
	v.count.Add(-1)
	v.bytes.Add(-p.size)
	if p.shared {
		p.query.contents.release(p.argsHash, p.content)
	} else {
		p.content.release()
	}
	v.Metrics.Evicted.Inc()
	return true
}
