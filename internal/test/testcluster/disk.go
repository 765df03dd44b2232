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
}

// SetDelay makes each append take longer.
func (d *Disk) SetDelay(delay time.Duration) { d.delay.Store(int64(delay)) }

// SetFull makes appends fail with ENOSPC.
func (d *Disk) SetFull(full bool) { d.full.Store(full) }

func (d *Disk) fault(step string) error {
	if step != "store" { // other steps hold a mutex, and a goroutine that waits for a mutex stops fake time
		return nil
	}
	time.Sleep(time.Duration(d.delay.Load()))
	if d.full.Load() {
		return syscall.ENOSPC
	}
	return nil
}
