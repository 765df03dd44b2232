package testcluster

import (
	"sync/atomic"
	"syscall"
	"time"
)

// A Disk delays or fails a server's appends to its Raft log. The zero value is a healthy disk.
type Disk struct {
	delay atomic.Int64
	full  atomic.Bool
	hung  atomic.Bool

	appends, fsyncs atomic.Int64 // only the WAL reports its fsyncs
}

// SetDelay makes each append take longer.
func (d *Disk) SetDelay(delay time.Duration) { d.delay.Store(int64(delay)) }

// SetFull makes appends fail with ENOSPC.
func (d *Disk) SetFull(full bool) { d.full.Store(full) }

// SetHung makes appends block until it is called with false.
func (d *Disk) SetHung(hung bool) { d.hung.Store(hung) }

func (d *Disk) fault(step string) error {
	if step == "sync" {
		d.fsyncs.Add(1)
	}
	if step != "store" { // other steps hold a mutex, and a goroutine that waits for a mutex stops fake time
		return nil
	}
	d.appends.Add(1)
	time.Sleep(time.Duration(d.delay.Load()))
	for d.hung.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	if d.full.Load() {
		return syscall.ENOSPC
	}
	return nil
}
