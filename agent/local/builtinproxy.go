package local

import (
	"maps"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
)

// builtinProxyGrace is how long a sidecar stays marked after its proxy's last query. It covers retries and restarts.
const builtinProxyGrace = 10 * time.Second

// A builtinProxy tracks whether a built-in proxy runs a sidecar. It is not persisted. inventory.mu guards it.
type builtinProxy struct {
	running bool
	queries int         // in flight
	expiry  *time.Timer // set during the grace period
}

// A proxyTracker marks the sidecars that a built-in proxy runs.
type proxyTracker struct{ *inventory }

// TrackBuiltinProxy records that a built-in proxy watches the registration of a sidecar, until done is called. The catalog entry
// then has catalog.BuiltinProxyMeta. The registration itself does not change.
//
// A change of the mark requests a full sync instead of a write. A write alone could revert overridden tags, or restore an
// instance that the catalog has lost without its checks.
func (s proxyTracker) TrackBuiltinProxy(id string) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.table.service(id)
	if e == nil {
		return func() {}
	}
	if e.builtin == nil {
		e.builtin = &builtinProxy{}
	}
	p := e.builtin
	p.queries++
	stopTimer(&p.expiry)
	if !p.running {
		p.running = true
		retry.Wake(s.resync)
	}
	return func() { s.endProxyQuery(p) }
}

func (s proxyTracker) endProxyQuery(p *builtinProxy) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.queries--
	if p.queries > 0 {
		return
	}
	var expiry *time.Timer
	expiry = time.AfterFunc(builtinProxyGrace, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if p.expiry == expiry { // otherwise a query arrived while this function waited for the lock
			p.running, p.expiry = false, nil
			retry.Wake(s.resync)
		}
	})
	p.expiry = expiry
}

// catalogRow returns the row that the catalog should have for a service.
func (s *service) catalogRow() *catalog.Instance {
	if s.builtin != nil && s.builtin.running {
		return withProxyMark(s.row)
	}
	return s.row
}

// withProxyMark returns a sidecar's row with catalog.BuiltinProxyMeta, if its metadata has room.
func withProxyMark(row *catalog.Instance) *catalog.Instance {
	if row.Kind != catalog.ConnectProxy || len(row.Meta) >= catalog.MaxMetaPairs {
		return row
	}
	marked := *row
	marked.Meta = map[string]string{catalog.BuiltinProxyMeta: catalog.BuiltinSidecar}
	maps.Copy(marked.Meta, row.Meta)
	return &marked
}
