package storage

import (
	"bytes"
	"errors"
	"fmt"

	boltdb "github.com/hashicorp/raft-boltdb/v2"

	"lictor/internal/foundation/atrest"
)

// BoltDB does not erase the pages of deleted log entries. So raft.db is compacted at the first start after the encryption key
// has changed, and at each further start until the log has no entries under an older key (see encryption.check).

// writeKeyID names the record in raft.db of the key that encrypts new entries. The record is empty for plaintext.
var writeKeyID = []byte("WriteKeyID")

// trackKey schedules a compaction if the write key differs from the recorded one.
func (s *encryption) trackKey(keys *atrest.Keys) error {
	var current []byte
	if id, ok := keys.PrimaryID(); ok {
		current = id[:]
	}
	s.keyMu.Lock()
	defer s.keyMu.Unlock()
	if bytes.Equal(current, s.keyID) {
		return nil
	}
	if err := s.scheduleCompaction(); err != nil {
		return err
	}
	record := bytes.Clone(current)
	if err := s.stable.Set(writeKeyID, record); err != nil {
		return fmt.Errorf("persist the encryption key ID: %w", err)
	}
	s.keyID = record
	return nil
}

func (s *encryption) loadKeyID() (err error) {
	if s.keyID, err = s.stable.Get(writeKeyID); errors.Is(err, boltdb.ErrKeyNotFound) {
		return nil
	}
	return err
}

func (s *encryption) scheduleCompaction() error {
	if err := s.stable.Set(compactKey, markSet); err != nil {
		return fmt.Errorf("schedule the compaction of raft.db: %w", err)
	}
	return nil
}
