package simulation

import (
	"errors"
	"fmt"
	"regexp"
	"runtime"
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

var goroutineEntry = regexp.MustCompile(`(?m)^(\S+)\(.*\n\t.*\n(?:sync\.\(\*WaitGroup\)\.Go.*\n.*\n)?created by `)

// goroutines counts the goroutines of the process by their entry function, without the pool of idle RPC workers.
func goroutines() map[string]int {
	stacks := make([]byte, 16<<20)
	counts := map[string]int{}
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		m := goroutineEntry.FindStringSubmatch(stack)
		if m != nil && (m[1] != "lictor/internal/rpc.(*workers).work" || strings.Contains(stack, "(*call).serve")) {
			counts[m[1]]++
		}
	}
	return counts
}
