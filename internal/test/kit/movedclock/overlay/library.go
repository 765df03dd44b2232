package main

import (
	"strconv"

	"lictor/internal/test/kit/movedclock"
)

// An edit replaces text that occurs exactly once in a file of Go's library.
type edit struct{ file, old, new string }

func edits() []edit {
	return []edit{
		// Certificates, tokens and history use the wall clock.
		{"runtime/time.go", "\treturn time_now()\n", "\treturn movedNow()\n"},
		// Timers, tickers, deadlines and time.Since use the monotonic clock.
		{"runtime/time_nofake.go", "\treturn nanotime1()\n", "\treturn nanotime1() + monotonicOffset()\n"},
		// server_rejoin_age_max and log rotation read modification times.
		{"os/stat_linux.go", "time.Unix(fs.sys.Mtim.Unix())", "time.MovedAt(fs.sys.Mtim.Unix())"},
	}
}

// additions returns the new files of Go's library, by name. They read the file that package movedclock writes.
func additions() map[string]string {
	constants := "\nconst (\n\tclockVariable = " + strconv.Quote(movedclock.Variable) + "\n\tclockWords = " + strconv.Itoa(movedclock.Words) + "\n)\n"
	return map[string]string{"runtime/movedclock.go": runtimeSource, "time/movedclock.go": timeSource + constants}
}

const runtimeSource = `package runtime

import (
	"internal/runtime/atomic"
	_ "unsafe"
)

var (
	clockOffsets  *[2]int64
	monotonicBase int64
)

//go:linkname time_setClockOffsets time.setClockOffsets
func time_setClockOffsets(offsets *[2]int64) {
	monotonicBase = offsets[1]
	clockOffsets = offsets
}

//go:nosplit
func monotonicOffset() int64 {
	if offsets := clockOffsets; offsets != nil {
		return (atomic.Loadint64(&offsets[1]) - monotonicBase) * 1e9
	}
	return 0
}

func movedNow() (sec int64, nsec int32, mono int64) {
	sec, nsec, _ = time_now()
	if offsets := clockOffsets; offsets != nil {
		sec += atomic.Loadint64(&offsets[0])
	}
	return sec, nsec, nanotime()
}
`

const timeSource = `package time

import (
	"syscall"
	"unsafe"
)

//go:linkname setClockOffsets
func setClockOffsets(offsets *[2]int64)

var clockFile = new([clockWords]int64)

func init() {
	name, _ := syscall.Getenv(clockVariable)
	if name == "" {
		return
	}
	fd, err := syscall.Open(name, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		panic("open " + name + ": " + err.Error())
	}
	b, err := syscall.Mmap(fd, 0, 8*clockWords, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic("map " + name + ": " + err.Error())
	}
	syscall.Close(fd)
	clockFile = (*[clockWords]int64)(unsafe.Pointer(&b[0]))
	setClockOffsets((*[2]int64)(unsafe.Pointer(clockFile)))
}

// MovedAt returns what the moved wall clock showed at a real time.
func MovedAt(sec, nsec int64) Time {
	var offset int64
	for i := range clockFile[2] {
		if i == 0 || clockFile[3+2*i] <= sec*1e9+nsec {
			offset = clockFile[4+2*i]
		}
	}
	return Unix(sec+offset, nsec)
}
`
