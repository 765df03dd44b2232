package storage

import "fmt"

const (
	// snapshotMargin is the free space that a snapshot needs beyond its size, and one percent more for encryption. It is small,
	// because only a snapshot lets a server on a nearly full disk compact its log.
	snapshotMargin = 1 << 20
	// ampleSpace is how much free space, beyond twice the expected size of a snapshot, makes it unnecessary to measure one.
	ampleSpace = 1 << 30
	// electionSpace is the free space for the writes after which a server knows the commit index.
	electionSpace = 8 << 20
)

// CheckSpace fails if a snapshot of size bytes does not fit on the disk. Writing it would fill the disk and make log writes fail, again
// at each retry. CheckSpace succeeds if the free space is unknown.
func (s *Store) CheckSpace(size int64) error {
	if s.files == nil {
		return nil
	}
	free, known := s.volume.refresh()
	if needed := size + size/100 + snapshotMargin; known && needed > free {
		return fmt.Errorf("not enough disk space in %s: the snapshot needs %d MiB and %d MiB are free", s.files.dir, needed>>20+1, free>>20)
	}
	return nil
}

// CheckRecoverable names the missing space if log writes fail on a disk that is too full for an election and a snapshot.
func (s *Store) CheckRecoverable() error {
	if s.files == nil || s.Disk.LastFailure() == nil {
		return nil
	}
	return s.CheckSpace(s.files.expectedSize.Load() + electionSpace)
}

// CheckSpaceFor is CheckSpace for a snapshot whose size is expensive to determine. It calls measure only if the disk is nearly full.
func (s *Store) CheckSpaceFor(measure func() (int64, error)) error {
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
	return s.CheckSpace(size)
}
