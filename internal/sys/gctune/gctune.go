// Package gctune tunes the garbage collector according to the size of the live heap.
package gctune

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// The garbage collector runs when the heap has grown by a share of its live size. Go's default of 100% makes a busy server
// with a small heap collect constantly (24 MiB of headroom saves a third of the CPU of a KV read or write), and doubles the
// memory of a large one. So the share falls as the heap grows: the headroom is the largest that any tier allows. Halving a
// share doubles the collector's CPU time. Setting GOGC turns this tuning off.
const (
	ServerRoom = 24 << 20 // minimum headroom of a server, in bytes
	ClientRoom = 10 << 20 // minimum headroom of a client agent, which runs on every host

	smallShare, smallRoom   = 150, 56 << 20 // percent of the live heap, up to this many bytes
	mediumShare, mediumRoom = 50, 112 << 20
	largeShare              = 25 // memory limits the size of the state, so a large server trades CPU for it
	spareShare              = 12 // replaces all tiers while a restore holds two states
)

// pace is the process's. It is off until Pace is called.
var pace pacer

// Pace sets the pace of the garbage collector, now and after each of its runs: the heap has room for so many bytes at
// least. It does nothing where the environment variable GOGC sets another one.
func Pace(room uint64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	pace.Lock()
	first := pace.room == 0
	pace.room = room
	pace.Unlock()
	pace.adjust()
	if first {
		pace.rearm()
	}
}

// Spare keeps the heap close to its live size until done is called, at the cost of CPU. Call it before making a second copy
// of something large. Both collect garbage, and done also returns free memory to the OS. Otherwise the discarded copy
// would stay resident and count towards the next heap goal.
func Spare() (done func()) {
	pace.Lock()
	pace.sparing++
	pace.Unlock()
	runtime.GC()
	pace.adjust()
	return sync.OnceFunc(func() {
		debug.FreeOSMemory()
		pace.Lock()
		pace.sparing--
		pace.Unlock()
		pace.adjust()
	})
}

// A pacer adjusts the GC percentage after each collection, from a finalizer.
type pacer struct {
	sync.Mutex
	percent int // 0: what the runtime has begun with
	room    uint64
	sparing int // how many want the heap small
}

type canary struct{ _ *int }

func (p *pacer) rearm() {
	runtime.SetFinalizer(&canary{}, func(*canary) {
		p.adjust()
		p.rearm()
	})
}

// adjust changes the pace if it is off by more than a tenth: each change stops the world for a moment.
func (p *pacer) adjust() {
	p.Lock()
	defer p.Unlock()
	if p.room == 0 {
		return
	}
	want := percentFor(inUse(), p.room, p.sparing > 0)
	if off := want - p.percent; off*10 > p.percent || off*10 < -p.percent {
		p.percent = want
		debug.SetGCPercent(want)
	}
}

// inUse returns the live bytes found by the last collection.
func inUse() uint64 {
	used := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}}
	metrics.Read(used)
	var sum uint64
	for _, s := range used {
		if s.Value.Kind() == metrics.KindUint64 {
			sum += s.Value.Uint64()
		}
	}
	return sum
}

// goLeast is the runtime's minimum heap goal at GOGC=100; it scales with GOGC. Assuming a smaller live heap at startup would delay
// the first collection until 100 MiB.
const goLeast = 4 << 20

// percentFor returns the GC percentage for used live bytes, with at least least bytes of headroom.
func percentFor(used, least uint64, sparing bool) int {
	used = max(used, goLeast)
	room := max(min(smallRoom, used*smallShare/100), min(mediumRoom, used*mediumShare/100), used*largeShare/100)
	if sparing {
		room = used * spareShare / 100
	}
	return int(max(room, least) * 100 / used)
}
