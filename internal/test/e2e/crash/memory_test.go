//go:build e2e

package crash

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// A memoryUse is a server's memory around one operation, in bytes. before and after are results of neededMemory.
type memoryUse struct{ before, peak, after int64 }

const memoryAllowance = 64 << 20

// limit returns the peak that an operation may reach.
func (u memoryUse) limit() int64 { return max(u.before, u.after)*3/2 + memoryAllowance }

// restoreLimit is limit for a restore into a running server, which may hold both states.
func (u memoryUse) restoreLimit() int64 { return max(u.limit(), u.before+u.after+memoryAllowance) }

// check logs the memory use, and fails if its peak exceeds limit.
func (u memoryUse) check(t testing.TB, operation string, limit int64) {
	t.Helper()
	t.Logf("%s: %d MiB before, %d at the peak, %d after; limit %d", operation, u.before>>20, u.peak>>20, u.after>>20, limit>>20)
	if u.peak > limit {
		t.Errorf("%s exceeded its memory limit", operation)
	}
}

// measure returns the server's memory use around fn, which may restart the server.
func (s *server) measure(t testing.TB, fn func()) memoryUse {
	t.Helper()
	before := s.neededMemory(t)
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.PID()), []byte("5"), 0); err != nil { // resets VmHWM
		t.Fatal(err)
	}
	fn()
	peak := s.processStatus(t, "VmHWM")
	return memoryUse{before, peak, s.neededMemory(t)}
}

// neededMemory collects garbage and returns the resident memory without the free heap that Go has yet to return to the kernel. The
// server needs enable_debug.
func (s *server) neededMemory(t testing.TB) int64 {
	t.Helper()
	for {
		earlier := s.processStatus(t, "VmRSS")
		profile := s.heapProfile(t)
		// While Go is returning memory, the two sources do not fit together.
		if resident := s.processStatus(t, "VmRSS"); earlier-resident < 4<<20 {
			return resident - numberAfter(t, profile, "# HeapIdle =") + numberAfter(t, profile, "# HeapReleased =")
		}
	}
}

// liveHeap collects garbage and returns the size of the heap's objects. Unlike neededMemory, it does not depend on fragmentation.
func (s *server) liveHeap(t testing.TB) int64 {
	t.Helper()
	return numberAfter(t, s.heapProfile(t), "# HeapAlloc =")
}

func (s *server) heapProfile(t testing.TB) (profile []byte) {
	t.Helper()
	proccluster.Must(t, s.Call("GET", "/debug/pprof/heap?gc=1&debug=1", nil, &profile))
	return profile
}

// processStatus returns a size in /proc/PID/status, in bytes.
func (s *server) processStatus(t testing.TB, field string) int64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.PID()))
	if err != nil {
		t.Fatal(err)
	}
	return numberAfter(t, status, field+":") << 10
}

func numberAfter(t testing.TB, text []byte, label string) int64 {
	t.Helper()
	found := regexp.MustCompile(label + `\s+(\d+)`).FindSubmatch(text)
	if found == nil {
		t.Fatalf("no %q in %.200s", label, text)
	}
	n, err := strconv.ParseInt(string(found[1]), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
