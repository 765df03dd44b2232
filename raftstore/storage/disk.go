package storage

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A WriteFailure records a failed log write.
type WriteFailure struct {
	At  time.Time
	Err error
}

// A DiskMonitor is a raft.LogStore that tracks slow and failed writes. Its owner sets Stalled.
type DiskMonitor struct {
	raft.LogStore
	fault      func(step string) error // see Config.Fault
	epoch      time.Time
	writeStart atomic.Int64 // start of the write in flight, in nanoseconds since epoch, or 0
	Stalled    atomic.Bool
	failed     atomic.Pointer[WriteFailure] // of the last write; nil if it succeeded

	mu             sync.Mutex    // guards the fields below
	last, previous time.Duration // of the last two completed writes
	completed      time.Time     // when the last one ended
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
	if d.fault != nil {
		if err := d.fault("store"); err != nil {
			return err
		}
	}
	return d.LogStore.StoreLogs(entries)
}

// WriteTerm runs a write of Raft's term or vote, which counts as pending like an append. Only Raft's main loop may call it.
func (d *DiskMonitor) WriteTerm(write func() error) error {
	d.beginWrite()
	defer d.endWrite()
	if d.fault != nil {
		if err := d.fault("term"); err != nil {
			return err
		}
	}
	return write()
}

// beginWrite and endWrite enclose a write, including its wait for other changes of the log. Writes are not concurrent.
func (d *DiskMonitor) beginWrite() { d.writeStart.Store(int64(max(1, time.Since(d.epoch)))) }

func (d *DiskMonitor) endWrite() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.previous, d.last, d.completed = d.last, d.Pending(), time.Now()
	d.writeStart.Store(0)
}

// latencyTTL is how long completed writes describe an idle disk.
const latencyTTL = 20 * time.Second

// Latency returns the longer and the shorter duration of the last two writes, so that a single write makes a disk neither fast nor
// slow. A write in flight counts where it raises a result. Both are 0 for an idle disk.
func (d *DiskMonitor) Latency() (worst, sustained time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	pending := d.Pending()
	if pending == 0 && time.Since(d.completed) > latencyTTL {
		return 0, 0
	}
	return max(d.last, d.previous, pending), min(d.last, max(d.previous, pending))
}

// Pending returns the age of the write in flight, or 0.
func (d *DiskMonitor) Pending() time.Duration {
	start := d.writeStart.Load()
	if start == 0 {
		return 0
	}
	return time.Since(d.epoch) - time.Duration(start)
}

// LastFailure returns the failure of the last write, or nil if it succeeded.
func (d *DiskMonitor) LastFailure() *WriteFailure { return d.failed.Load() }
