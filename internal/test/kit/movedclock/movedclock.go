// Package movedclock moves the clocks of running programs, on Linux.
//
// Namespaces share the kernel's wall clock, and a static binary cannot be intercepted through libc. So `make skewable` builds the
// unchanged agent with an overlay of Go's library, which adds offsets to the wall clock, the monotonic clock and the modification
// times of files. The program maps the file that Variable names, which holds native 64-bit integers:
//
//	0      seconds added to the wall clock
//	1      seconds added to the monotonic clock, which never fall
//	2      the number of pairs that follow
//	3...   a real time in Unix nanoseconds, and the wall offset from then on
//
// The pairs give a file the date that the wall clock showed when it was written.
package movedclock

import (
	"encoding/binary"
	"errors"
	"os"
	"sync"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	// Variable is the environment variable that names a program's clock file. Without it, the program has the real clocks.
	Variable = "LICTOR_CLOCK"
	// Words is the number of integers in a clock file.
	Words = 8192
)

// Binary returns the path of the agent that `make skewable` builds.
func Binary() string { return proccluster.Bin("lictor-skewable") }

// A Clock is the wall clock and the monotonic clock of one host. It moves in whole seconds, and is safe for concurrent use.
type Clock struct {
	file string

	mu              sync.Mutex // guards the file, and the fields below
	wall, monotonic int64
	history         []int64 // the pairs
}

// New creates a clock file, whose wall clock is ahead of the real one by offset.
func New(t proccluster.TB, file string, offset time.Duration) *Clock {
	t.Helper()
	proccluster.Must(t, os.WriteFile(file, make([]byte, 8*Words), 0o644))
	c := &Clock{file: file}
	proccluster.Must(t, c.Set(offset))
	return c
}

// Env returns the entry of the environment that gives a program this clock.
func (c *Clock) Env() string { return Variable + "=" + c.file }

// Now returns the time that the wall clock shows.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Round(0).Add(time.Duration(c.wall) * time.Second)
}

// Set puts the wall clock ahead of the real one by offset, as an operator or NTP does. Timers are unaffected.
func (c *Clock) Set(offset time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wall = int64(offset / time.Second)
	return c.store()
}

// Advance lets time pass: both clocks jump by d, which must not be negative, and every timer in between expires.
// A program that is asleep notices that when its next timer was due in real time, or when it receives something.
func (c *Clock) Advance(d time.Duration) error {
	if d < 0 {
		return errors.New("the monotonic clock cannot go back")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wall += int64(d / time.Second)
	c.monotonic += int64(d / time.Second)
	return c.store()
}

func (c *Clock) store() error {
	if 3+len(c.history)+2 > Words {
		return errors.New("the clock has moved too often for its file")
	}
	c.history = append(c.history, time.Now().UnixNano(), c.wall)
	f, err := os.OpenFile(c.file, os.O_WRONLY, 0) // no O_TRUNC: programs have mapped the file
	if err != nil {
		return err
	}
	// The pairs come first, so that no program reads a number of pairs that are not there yet.
	return errors.Join(writeAt(f, 3, c.history...), writeAt(f, 0, c.wall, c.monotonic, int64(len(c.history)/2)), f.Close())
}

func writeAt(f *os.File, index int64, words ...int64) error {
	var b []byte
	for _, word := range words {
		b = binary.NativeEndian.AppendUint64(b, uint64(word))
	}
	_, err := f.WriteAt(b, 8*index)
	return err
}
