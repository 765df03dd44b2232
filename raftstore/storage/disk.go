package storage

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A failure is a write that has failed.
type WriteFailure struct {
	At  time.Time
	Err error
}

// A disk is a raft.LogStore that knows whether writes to another one make progress.
type DiskMonitor struct {
	raft.LogStore
	fault   func(step string) error // of tests; may be nil
	made    time.Time
	begun   atomic.Int64 // when the write that is under way began, in nanoseconds since made; 0 if there is none
	Stalled atomic.Bool
	failed  atomic.Pointer[WriteFailure] // of the last write; nil if it succeeded
}

// StoreLog stores one entry.
func (d *DiskMonitor) StoreLog(entry *raft.Log) error { return d.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries.
func (d *DiskMonitor) StoreLogs(entries []*raft.Log) error {
	err := d.store(entries)
	if err != nil {
		d.failed.Store(&WriteFailure{time.Now(), err})
	} else if d.failed.Load() != nil {
		d.failed.Store(nil)
	}
	return err
}

func (d *DiskMonitor) store(entries []*raft.Log) error {
	d.begun.Store(int64(max(1, time.Since(d.made))))
	defer d.begun.Store(0)
	if d.fault != nil {
		if err := d.fault("store"); err != nil {
			return err
		}
	}
	return d.LogStore.StoreLogs(entries)
}

// waiting is how long the write that is under way has lasted.
func (d *DiskMonitor) Pending() time.Duration {
	begun := d.begun.Load()
	if begun == 0 {
		return 0
	}
	return time.Since(d.made) - time.Duration(begun)
}

// LastFailure returns the failure of the last write, or nil if it succeeded.
func (d *DiskMonitor) LastFailure() *WriteFailure { return d.failed.Load() }
