package local

import (
	"cmp"
	"errors"
	"os"

	"lictor/catalog"
	"lictor/internal/foundation/sys/atomicfile"
)

// An unsavedError means that a change has taken effect, but that its files await repair.
type unsavedError struct{ error }

func (e unsavedError) Unwrap() error { return e.error }

// ignoreUnsaved returns err, or nil for an unsavedError.
func ignoreUnsaved(err error) error {
	if errors.As(err, &unsavedError{}) {
		return nil
	}
	return err
}

// markerPath names an empty file that stands for a maintenance check that could not be saved. It needs no data block. As a temporary
// file, it is deleted at the start, also by releases that do not read it.
func (s *store) markerPath(checkID string) string {
	return s.path("checks", checkID) + ".maintenance" + atomicfile.Temporary
}

// updateMarkers creates the markers of the maintenance checks that a commit has failed to save, and removes outdated ones.
func (s *store) updateMarkers(updates []fileUpdate, committed bool) (err error) {
	for _, u := range updates {
		if f, ok := u.content.(*checkFile); ok && !committed && f.Check.Type == maintenanceType {
			err = cmp.Or(err, os.WriteFile(s.markerPath(u.id), nil, 0o600))
		} else if u.kind == checkKind && u.resync {
			err = cmp.Or(err, s.remove(s.markerPath(u.id)))
		}
	}
	return err
}

// markedMaintenance returns the maintenance checks that have a marker, with the default reason.
func (l loader) markedMaintenance() (marked []*catalog.Check) {
	disk := &l.persister.disk
	for _, id := range append(sortedKeys(l.Services()), "") {
		if c := catalog.MaintenanceCheck(id, ""); disk.has(disk.markerPath(c.CheckID)) {
			marked = append(marked, c)
		}
	}
	return marked
}

// saveTTL writes the state of a TTL check, or schedules a retry. It fails only if a healthier state may remain on disk. The caller
// holds the file's lock.
func (p *persister) saveTTL(file *stateFile) error {
	path := p.disk.statePath(file.CheckID)
	err := p.writeTTL(path, file)
	p.mu.Lock()
	first := len(p.unsavedTTLs) == 0
	if err == nil {
		delete(p.unsavedTTLs, file.CheckID)
	} else {
		p.unsavedTTLs[file.CheckID] = file
		p.scheduleRepair()
	}
	p.mu.Unlock()
	if err != nil && first {
		p.Log.Warn("failed to save the status of a TTL check; retrying, but a restart may reset it, so check the disk", "check", file.CheckID, "error", err)
	}
	if err != nil && file.Status != catalog.Passing {
		return p.disk.remove(path)
	}
	return nil
}

// repairTTLs retries the states that saveTTL has failed to write.
func (p *persister) repairTTLs() (err error) {
	p.mu.Lock()
	ids := sortedKeys(p.unsavedTTLs)
	p.mu.Unlock()
	for _, id := range ids {
		unlock := p.locks.ttlFiles.lock(p.disk.statePath(id))
		p.mu.Lock()
		file := p.unsavedTTLs[id]
		p.mu.Unlock()
		if file != nil {
			err = cmp.Or(err, p.saveTTL(file))
		}
		unlock()
	}
	return err
}
