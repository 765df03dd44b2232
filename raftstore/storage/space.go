package storage

import (
	"errors"
	"fmt"
	"io"
)

const (
	// snapshotMargin is the free space that a snapshot needs beyond its size, and one percent more for encryption. It is small,
	// because only a snapshot lets a server on a nearly full disk compact its log.
	snapshotMargin = 1 << 20
	// ampleSpace is how much free space, beyond twice the expected size of a snapshot, makes it unnecessary to measure one.
	ampleSpace = 1 << 30
	// electionSpace is the free space for the writes after which a server knows the commit index.
	electionSpace = 8 << 20
)

// EnsureSpace fails if a snapshot of size bytes does not fit on the disk. Writing it would fill the disk and make log writes fail, again
// at each retry. It deletes the older of two snapshots if that makes room, nobody reads it, and the newer one is intact.
// EnsureSpace succeeds if the free space is unknown.
func (s *Store) EnsureSpace(size int64) error {
	full := s.checkSpace(size, 0)
	if full == nil {
		return nil
	}
	metas, err := s.files.List()
	if err != nil || len(metas) != 2 || s.checkSpace(size, metas[1].Size) != nil {
		return full
	}
	if err = s.verifySnapshot(metas[0].ID); err == nil {
		err = s.files.removeOlder(metas[0].ID, metas[1].ID)
	}
	if err != nil {
		return fmt.Errorf("%w; cannot delete the older snapshot: %w", full, err)
	}
	s.files.log.Warn("deleted the older Raft snapshot to make room for the next one; add disk space", "id", metas[1].ID, "bytes", metas[1].Size)
	return s.checkSpace(size, 0)
}

// verifySnapshot checks a snapshot's CRC, and that it can be decrypted.
func (s *Store) verifySnapshot(id string) error {
	_, r, err := s.Snapshots.Open(id)
	if err == nil {
		_, err = io.Copy(io.Discard, r)
		err = errors.Join(err, r.Close())
	}
	if err != nil {
		return fmt.Errorf("verify snapshot %s: %w", id, err)
	}
	return nil
}

// checkSpace fails if a snapshot of size bytes would not fit after the deletion of freed bytes.
func (s *Store) checkSpace(size, freed int64) error {
	if s.files == nil {
		return nil
	}
	free, known := s.volume.refresh()
	if needed := size + size/100 + snapshotMargin; known && needed-freed > free {
		return fmt.Errorf("not enough disk space in %s: the snapshot needs %d MiB and %d MiB are free", s.files.dir, needed>>20+1, free>>20)
	}
	return nil
}

// CheckRecoverable names the missing space if log writes fail on a disk that is too full for an election and a snapshot.
func (s *Store) CheckRecoverable() error {
	if s.files == nil || s.Disk.LastFailure() == nil {
		return nil
	}
	return s.checkSpace(s.files.expectedSize.Load()+electionSpace, 0) // an estimate is no reason to delete a snapshot
}

// EnsureSpaceFor is EnsureSpace for a snapshot whose size is expensive to determine. It calls measure only if the disk is nearly full.
func (s *Store) EnsureSpaceFor(measure func() (int64, error)) error {
	if s.files == nil {
		return nil
	}
	free, known := s.volume.refresh()
	if !known || free > 2*s.files.expectedSize.Load()+ampleSpace {
		return nil
	}
	size, err := measure()
	if err != nil {
		return err
	}
	return s.EnsureSpace(size)
}
