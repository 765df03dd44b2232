//go:build bench && linux

package fleet

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// An operation is something whose cost is measured. Its functions get a number that no earlier call has had.
type operation struct {
	name    string
	prepare func(n int) error // not measured; may be nil
	run     func(n int) error
}

const (
	maxSamples = 15
	// sampleBudget is the CPU time, in milliseconds, after which an expensive operation is not repeated.
	sampleBudget = 3000
	// calmPeriod is how long a server must be idle before an operation counts as finished.
	calmPeriod = 25 * time.Millisecond
)

// A costMeter measures the CPU time of one server process.
type costMeter struct {
	b      *testing.B
	server *server
	calls  int
}

func (m *costMeter) cpuMillis() float64 { return 1000 * cpuSeconds(m.b, m.server.PID()) }

// cost returns the median CPU time, in milliseconds, of an operation and of the work that it leaves behind. That includes the
// server's background work during calmPeriod. The median leaves out garbage collections, unless most samples have one.
func (m *costMeter) cost(op operation) float64 {
	var costs []float64
	for total := 0.0; len(costs) < maxSamples && total < sampleBudget; {
		costs = append(costs, m.once(op))
		total += costs[len(costs)-1]
	}
	slices.Sort(costs)
	return costs[len(costs)/2]
}

func (m *costMeter) once(op operation) float64 {
	m.calls++
	if op.prepare != nil {
		check(m.b, op.prepare(m.calls))
		m.settle()
	}
	before := m.cpuMillis()
	if err := op.run(m.calls); err != nil {
		m.b.Fatalf("%s: %v", op.name, err)
	}
	m.settle()
	return m.cpuMillis() - before
}

// settle waits until the server has used under a fifth of a core for calmPeriod, and none of its threads waits for a processor.
func (m *costMeter) settle() {
	for deadline := time.Now().Add(5 * time.Minute); time.Now().Before(deadline); {
		before := m.cpuMillis()
		time.Sleep(calmPeriod)
		if m.cpuMillis()-before < float64(calmPeriod.Milliseconds())/5 && !m.runnable() {
			return
		}
	}
	m.b.Fatal("the server does not become idle")
}

func (m *costMeter) runnable() bool {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", m.server.PID()))
	check(m.b, err)
	return slices.ContainsFunc(threads, func(path string) bool {
		stat, _ := os.ReadFile(path) // the thread may have ended
		return bytes.Contains(stat, []byte(") R "))
	})
}

// idle returns the CPU time, in milliseconds, that the server uses per second without requests.
func (m *costMeter) idle() float64 {
	const seconds = 5
	before := m.cpuMillis()
	time.Sleep(seconds * time.Second)
	return (m.cpuMillis() - before) / seconds
}

// allocatedMiB returns all that the server has allocated on its heap since it started, including by earlier calls.
func (m *costMeter) allocatedMiB() (total float64) {
	var profile string
	check(m.b, m.server.Call("GET", "/debug/pprof/heap?debug=1", nil, &profile))
	_, rest, _ := strings.Cut(profile, "# TotalAlloc = ")
	_, err := fmt.Sscan(rest, &total)
	check(m.b, err)
	return total / (1 << 20)
}

// onceWithMemory returns the CPU time of one run and the MiB that it allocates, which is an upper bound of the memory that it needs.
func (m *costMeter) onceWithMemory(op operation) (cpu, memory float64) {
	collectGarbage(m.b, m.server)
	first := m.allocatedMiB()
	before := m.allocatedMiB()
	m.settle()
	cpu = m.once(op)
	return cpu, max(0, m.allocatedMiB()-before-(before-first))
}

// profile repeats an operation under the profiler if FLEET_PROFILE is set.
func (m *costMeter) profile(name string, op operation) {
	dir := os.Getenv("FLEET_PROFILE")
	if dir == "" {
		return
	}
	words := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') })
	done := make(chan error, 1)
	go func() { done <- m.server.profile(filepath.Join(dir, strings.Join(words, "-")+"-"), 3) }()
	for len(done) == 0 {
		m.once(op)
	}
	check(m.b, <-done)
}

func collectGarbage(b *testing.B, s *server) {
	check(b, s.Call("GET", "/debug/pprof/heap?gc=1", nil, nil))
}
