package local

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	repairInterval  = 10 * time.Second // between attempts to repair stale files
	maxStaleFiles   = 1024             // at which registrations fail; deregistrations may add the registered IDs
	persistStopWait = 2 * time.Second  // for changes in flight, so that a hung disk does not block the shutdown
)

// A fileSet maps services and checks to the ID of their service, which is "" for a node check.
type fileSet map[key]string

// A persister keeps the registration files equal to the table. State.mu guards its fields.
type persister struct {
	state *State
	stale fileSet     // files that may differ from the table after a disk error
	retry *time.Timer // set while a repair is scheduled or running
}

// write commits the files of a registration before it enters the table, and rolls them back on error. The caller holds the ID locks.
func (p *persister) write(serviceID string, updates ...fileUpdate) error {
	s := p.state
	s.mu.Lock()
	stale := len(p.stale)
	s.mu.Unlock()
	if stale >= maxStaleFiles {
		return fmt.Errorf("%d registration files await repair after disk errors: check the disk of %s", stale, s.DataDir)
	}
	modified, err := s.disk.commit(updates)
	if err != nil && modified {
		files := fileSet{}
		for _, u := range updates {
			files[u.key] = serviceID
		}
		p.markStale(files)
		_ = p.flush(files) // a failure is retried and logged in the background
	}
	return err
}

// flush rewrites or deletes files to match the table. On error it schedules their repair. The caller holds the ID locks.
func (p *persister) flush(files fileSet) error {
	if len(files) == 0 {
		return nil
	}
	s := p.state
	var updates []fileUpdate
	var removed []key
	s.mu.Lock()
	for k := range files {
		_, stale := p.stale[k]
		updates = append(updates, fileUpdate{key: k, content: p.content(k), resync: stale})
		if e := s.table.entryOf(k); e == nil || e.deleted {
			removed = append(removed, k)
		}
	}
	s.mu.Unlock()
	var err error
	for _, k := range removed {
		err = cmp.Or(err, p.removeAuxiliary(k))
	}
	_, commitErr := s.disk.commit(updates)
	if err = cmp.Or(commitErr, err); err != nil {
		p.markStale(files)
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range files {
		delete(p.stale, k)
	}
	return nil
}

// content returns the file that an entry should have, or nil. The caller holds mu.
func (p *persister) content(k key) record {
	if k.kind == serviceKind {
		if e := p.state.table.service(k.id); e != nil && e.source == API {
			return newServiceFile(e.def, e.token, e.parent)
		}
	} else if c := p.state.table.check(k.id); c != nil && c.source == API {
		return newCheckFile(c.def, c.row, c.token)
	}
	return nil
}

// removeAuxiliary deletes a service's cached defaults or a check's TTL state.
func (p *persister) removeAuxiliary(k key) error {
	disk := &p.state.disk
	if k.kind == serviceKind {
		return disk.remove(disk.defaultsPath(k.id))
	}
	path := disk.statePath(k.id)
	defer p.state.locks.ttlFiles.lock(path)()
	return disk.remove(path)
}

func (p *persister) markStale(files fileSet) {
	p.state.mu.Lock()
	defer p.state.mu.Unlock()
	maps.Copy(p.stale, files)
	p.scheduleRepair()
}

// scheduleRepair starts the retry timer if files are stale. The caller holds mu.
func (p *persister) scheduleRepair() {
	s := p.state
	if p.retry != nil || len(p.stale) == 0 || s.stopped {
		return
	}
	p.retry = time.AfterFunc(repairInterval, func() {
		p.repairAll(s.lifetime)
		s.mu.Lock()
		defer s.mu.Unlock()
		p.retry = nil
		p.scheduleRepair()
	})
}

// staleKeys returns the stale files of a service. The caller holds mu.
func (p *persister) staleKeys(serviceID string) (keys []key) {
	for k, owner := range p.stale {
		if owner == serviceID {
			keys = append(keys, k)
		}
	}
	return keys
}

// repair flushes the stale files among keys. The caller holds the ID locks.
func (p *persister) repair(keys []key) error {
	files := fileSet{}
	p.state.mu.Lock()
	for _, k := range keys {
		if owner, stale := p.stale[k]; stale {
			files[k] = owner
		}
	}
	p.state.mu.Unlock()
	return p.flush(files)
}

// repairAll repairs the stale files, one service at a time.
func (p *persister) repairAll(ctx context.Context) {
	s := p.state
	s.mu.Lock()
	services := slices.Compact(slices.Sorted(maps.Values(p.stale)))
	s.mu.Unlock()
	var failure error
	for _, id := range services {
		_, err := s.change(ctx, func() []key { return p.staleKeys(id) }, func() error { return nil }) // every change repairs its scope
		failure = cmp.Or(failure, err)
	}
	if failure != nil && ctx.Err() == nil {
		s.Log.Error("failed to repair registration files; a restart may restore outdated registrations, so check the disk", "error", failure)
	}
}

// stop waits for the changes in flight and attempts a last repair. After a timeout, its goroutine ends when the disk responds.
func (p *persister) stop() {
	s := p.state
	s.mu.Lock()
	stopTimer(&p.retry)
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), persistStopWait)
	defer cancel()
	finished := runUntil(ctx, func() {
		s.locks.lockAll()()
		p.repairAll(ctx)
	})
	if !finished {
		s.Log.Warn("timed out saving registrations; check the disk", "dir", s.DataDir)
	}
}

// runUntil runs fn in a goroutine and reports whether it returned before ctx ended. It is for disk I/O, which cannot be canceled.
func runUntil(ctx context.Context, fn func()) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		fn()
	}()
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}
