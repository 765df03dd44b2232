package simulation

import (
	"errors"
	"fmt"
	"runtime/pprof"
	"strconv"
	"strings"
)

// isIdle compares the goroutines with those before the workload. Each subscription has one at both ends.
func (s *simulation) isIdle() error {
	var errs []error
	for entry, count := range goroutines() {
		limit := s.idle[entry]
		if !strings.HasPrefix(entry, "lictor/internal/view") && !strings.HasPrefix(entry, "lictor/httpapi") {
			limit = 2*limit + len(s.nodes) // connection pools and token caches fill up, and stay that way
		}
		if count > limit {
			errs = append(errs, fmt.Errorf("%d goroutines run %s, %d before the workload", count, entry, s.idle[entry]))
		}
	}
	return errors.Join(errs...)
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
