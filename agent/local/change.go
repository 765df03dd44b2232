package local

import (
	"cmp"
	"context"
	"slices"

	"lictor/internal/foundation/linger"
	"lictor/internal/foundation/retry"
)

// A scope returns the IDs that a change may modify. It is called with inventory.mu held.
type scope func() []key

// checkScope covers a check and the service that it is to belong to, if any.
func checkScope(checkID, serviceID string) scope {
	return func() []key {
		if serviceID == "" {
			return []key{{checkKind, checkID}}
		}
		return []key{{serviceKind, serviceID}, {checkKind, checkID}}
	}
}

// serviceKeys returns the keys of a service, its checks and its sidecar. The caller holds mu.
func (p *persister) serviceKeys(id string) []key {
	keys := append(p.staleKeys(id), key{serviceKind, id})
	if e := p.table.service(id); e != nil {
		for checkID := range e.checks {
			keys = append(keys, key{checkKind, checkID})
		}
	}
	if sidecar := p.table.service(sidecarID(id)); sidecar != nil && sidecar.parent == id {
		return append(keys, p.serviceKeys(sidecarID(id))...)
	}
	// A deregistered sidecar may still have its files.
	return slices.Concat(keys, p.staleKeys(sidecarID(id)), []key{{serviceKind, sidecarID(id)}})
}

// changeAndSync makes the change of an API request, even if the client disconnects, and waits for it to reach the catalog.
func (s *registrar) changeAndSync(ctx context.Context, ids scope, fn func() error) error {
	keys, err := s.persister.change(context.WithoutCancel(ctx), ids, fn)
	linger.Block(ctx)
	s.progress.waitForSync(ctx, append(keys, s.supervisor.exposer.checksOf(keys)...))
	return err
}

// change calls fn with the IDs locked, and returns them. If it succeeds, their files match the table. ctx limits only the wait for
// the locks.
func (p *persister) change(ctx context.Context, ids scope, fn func() error) ([]key, error) {
	withScope := func(keys []key) []key {
		p.mu.Lock()
		keys = slices.Concat(keys, ids())
		p.mu.Unlock()
		slices.SortFunc(keys, compareKeys)
		return slices.Compact(keys)
	}
	keys := withScope(nil)
	unlock, err := p.locks.lock(ctx, keys)
	for err == nil {
		needed := withScope(keys)
		if len(needed) == len(keys) {
			break
		}
		unlock() // a service gained a check or a sidecar during the wait
		keys = needed
		unlock, err = p.locks.lock(ctx, keys)
	}
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := fn(); err != nil {
		return keys, err
	}
	return keys, p.repair(keys)
}

// effects are the work that follows from an update of the table.
type effects struct {
	start   []*check // nil elements are ignored
	removed fileSet
}

// updateTable calls update with mu held. It then starts and stops checks, and deletes the files of removed entries. An update that
// fails must change nothing. The caller holds the ID locks.
func (s *registrar) updateTable(update func(*effects) error) error {
	fx := &effects{removed: fileSet{}}
	s.mu.Lock()
	err := update(fx)
	var started []*check
	if err == nil && s.startup == nil { // finishStartup starts the loaded checks
		started, err = s.supervisor.updateRunner(fx)
	}
	s.mu.Unlock()
	retry.Wake(s.wake)
	for _, c := range started {
		s.persister.persistInitialTTL(c)
	}
	return cmp.Or(err, s.persister.flush(fx.removed))
}
