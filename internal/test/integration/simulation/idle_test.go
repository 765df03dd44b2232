package simulation

import (
	"errors"
	"fmt"
	"runtime/pprof"
	"strconv"
	"strings"

	"lictor/internal/test/kit/liveheap"
)

const (
	idleInvariant = "memory and goroutines return to their idle level"
	// idleCheckEvery is the distance between the seeds that check it.
	idleCheckEvery = 48
	// heapAllowance is what each agent may keep in buffers and caches.
	heapAllowance = 4 << 20
	// copiesOfData is how often the heap may hold what clients wrote: three servers have it in their state, history and log cache.
	copiesOfData = 9
	// cachedLookupSize is what the result caches of a client agent and a server may keep for each name that was looked up.
	cachedLookupSize = 10 << 10
)

// An idleLevel is what the process uses before the workload.
type idleLevel struct {
	goroutines map[string]int // by function
	heap       int64
}

func (p *plan) checksIdleLevel() bool {
	return p.seed%idleCheckEvery == (firstFixedSeed+1)%idleCheckEvery
}

func (s *simulation) measureIdleLevel() idleLevel {
	if !s.checksIdleLevel() {
		return idleLevel{}
	}
	return idleLevel{goroutines(), liveheap.Bytes()}
}

// isIdle compares the goroutines and the heap with those before the workload. Each subscription has a goroutine at both ends.
func (s *simulation) isIdle() error {
	var errs []error
	for entry, count := range goroutines() {
		limit := s.idle.goroutines[entry]
		if !strings.HasPrefix(entry, "lictor/internal/view") && !strings.HasPrefix(entry, "lictor/httpapi") {
			limit = 2*limit + 4*len(s.nodes) // connection pools and token caches fill up, and stay that way
		}
		if count > limit {
			errs = append(errs, fmt.Errorf("%d goroutines run %s, %d before the workload", count, entry, s.idle.goroutines[entry]))
		}
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	var allowance uint64
	for _, n := range s.nodes {
		allowance += heapAllowance + copiesOfData*n.written.Load() + cachedLookupSize*n.lookups.Load()
	}
	if heap := liveheap.Bytes(); heap > s.idle.heap+int64(allowance) {
		return fmt.Errorf("the heap has %d KiB, %d before the workload, and may grow by %d", heap>>10, s.idle.heap>>10, allowance>>10)
	}
	return nil
}

// goroutines counts the goroutines of the process by their entry function, without the pool of idle RPC workers.
func goroutines() map[string]int {
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a Builder never fails
	_, groups, _ := strings.Cut(profile.String(), "\n")
	counts := map[string]int{}
	// Each group is a line "COUNT @ ADDRESSES", then a line "# ADDRESS FUNCTION+OFFSET FILE" for each frame.
	for group := range strings.SplitSeq(strings.TrimSpace(groups), "\n\n") {
		var entry string
		for line := range strings.Lines(group) {
			if f := strings.Fields(line); len(f) > 3 && f[0] == "#" && !strings.HasPrefix(f[2], "sync.(*WaitGroup).Go") {
				entry, _, _ = strings.Cut(f[2], "+0x")
			}
		}
		if entry != "lictor/internal/rpc.(*workerPool).work" || strings.Contains(group, "(*serverCall).serve") {
			count, _ := strconv.Atoi(strings.Fields(group)[0])
			counts[entry] += count
		}
	}
	return counts
}
