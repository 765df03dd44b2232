package local

import (
	"cmp"
	"context"
	"slices"

	"lictor/internal/foundation/linger"
	"lictor/internal/rpc"
)

// A scope returns the IDs that a change may modify. It is called with State.mu held.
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
func (s *State) serviceKeys(id string) []key {
	keys := append(s.persister.staleKeys(id), key{serviceKind, id})
	if e := s.table.service(id); e != nil {
		for checkID := range e.checks {
			keys = append(keys, key{checkKind, checkID})
		}
	}
	if sidecar := s.table.service(sidecarID(id)); sidecar != nil && sidecar.parent == id {
		return append(keys, s.serviceKeys(sidecarID(id))...)
	}
	// A deregistered sidecar may still have its files.
	return slices.Concat(keys, s.persister.staleKeys(sidecarID(id)), []key{{serviceKind, sidecarID(id)}})
}

// changeAndSync makes the change of an API request, even if the client disconnects, and waits for it to reach the catalog.
func (s *State) changeAndSync(ctx context.Context, ids scope, fn func() error) error {
	keys, err := s.change(context.WithoutCancel(ctx), ids, fn)
	linger.Block(ctx)
	s.waitForSync(ctx, append(keys, s.exposer.checksOf(keys)...))
	return err
}

// change calls fn with the IDs locked, and returns them. If it succeeds, their files match the table. ctx limits only the wait for
// the locks.
func (s *State) change(ctx context.Context, ids scope, fn func() error) ([]key, error) {
	withScope := func(keys []key) []key {
		s.mu.Lock()
		keys = slices.Concat(keys, ids())
		s.mu.Unlock()
		slices.SortFunc(keys, compareKeys)
		return slices.Compact(keys)
	}
	keys := withScope(nil)
	unlock, err := s.locks.lock(ctx, keys)
	for err == nil {
		needed := withScope(keys)
		if len(needed) == len(keys) {
			break
		}
		unlock() // a service gained a check or a sidecar during the wait
		keys = needed
		unlock, err = s.locks.lock(ctx, keys)
	}
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := fn(); err != nil {
		return keys, err
	}
	return keys, s.persister.repair(keys)
}

// effects are the work that follows from an update of the table.
type effects struct {
	start   []*check // nil elements are ignored
	removed fileSet
}

// updateTable calls update with mu held. It then starts and stops checks, and deletes the files of removed entries. An update that
// fails must change nothing. The caller holds the ID locks.
func (s *State) updateTable(update func(*effects) error) error {
	fx := &effects{removed: fileSet{}}
	s.mu.Lock()
	err := update(fx)
	var started []*check
	if err == nil && s.startup == nil { // finishStartup starts the loaded checks
		started, err = s.updateRunner(fx)
	}
	s.mu.Unlock()
	signal(s.syncer.wake)
	for _, c := range started {
		s.persistInitialTTL(c)
	}
	return cmp.Or(err, s.persister.flush(fx.removed))
}

// updateRunner starts and stops checks. A check that fails to start is deregistered. The caller holds mu.
func (s *State) updateRunner(fx *effects) (started []*check, failure error) {
	s.exposer.reconcile()
	for _, c := range fx.start {
		if c == nil || s.table.check(c.def.ID) == nil {
			continue
		}
		err := s.runCheck(c, 0)
		if err == nil {
			started = append(started, c)
			continue
		}
		failure = cmp.Or(failure, rpc.Errorf(rpc.Invalid, "Invalid check: %v", err))
		s.dropCheck(s.table.check(c.def.ID), fx)
		s.exposer.reconcile()
	}
	for k := range fx.removed {
		if k.kind == checkKind {
			s.Runner.Remove(k.id)
		}
	}
	return started, failure
}
