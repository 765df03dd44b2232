//go:build e2e && linux

package outside

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// usage is a sample of what the agent holds.
type usage struct {
	descriptors []string
	processes   []string       // all in the PID namespace, so it includes those that the agent has orphaned
	goroutines  int            // in total
	stacks      map[string]int // the number of goroutines with each stack
}

func (h *host) sample() (usage, error) {
	u := usage{processes: processes(), stacks: map[string]int{}}
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", h.agent.PID()))
	for _, link := range links {
		if to, err := os.Readlink(link); err == nil {
			u.descriptors = append(u.descriptors, filepath.Base(to))
		}
	}
	var profile string
	if err := h.agent.Call("GET", "/debug/pprof/goroutine?debug=1", nil, &profile); err != nil {
		return u, err
	}
	_, profile, _ = strings.Cut(profile, "\n")
	for group := range strings.SplitSeq(strings.TrimSpace(profile), "\n\n") {
		count, _ := strconv.Atoi(strings.Fields(group)[0])
		stack := ""
		for line := range strings.Lines(group) {
			if frame := strings.Fields(line); len(frame) == 4 && frame[0] == "#" {
				function, _, _ := strings.Cut(frame[2], "+")
				stack += " " + function
			}
		}
		u.goroutines += count
		u.stacks[stack] += count
	}
	return u, nil
}

// processes returns the ID and name of each process, including zombies.
func processes() []string {
	var all []string
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		if stat, err := os.ReadFile(path); err == nil {
			name, _, _ := strings.Cut(string(stat), ") ")
			all = append(all, name+")")
		}
	}
	return all
}

// baseline returns the lowest usage of several samples, so that work in flight does not count.
func (h *host) baseline() usage {
	var low usage
	for i := range 5 {
		u, err := h.sample()
		h.must(err)
		if i == 0 || len(u.descriptors) < len(low.descriptors) {
			low.descriptors = u.descriptors
		}
		if i == 0 || len(u.processes) < len(low.processes) {
			low.processes = u.processes
		}
		if i == 0 || u.goroutines < low.goroutines {
			low.goroutines, low.stacks = u.goroutines, u.stacks
		}
		time.Sleep(230 * time.Millisecond)
	}
	return low
}

// backAt fails if the agent holds more than it did at the baseline.
func (h *host) backAt(baseline usage) error {
	u, err := h.sample()
	if err != nil {
		return err
	}
	var errs []error
	spare := 2 * len(h.others) // servers pool connections to each other, and how many depends on the elections
	if len(u.descriptors) > len(baseline.descriptors)+spare {
		errs = append(errs, fmt.Errorf("%d descriptors instead of %d: %v", len(u.descriptors), len(baseline.descriptors), u.descriptors))
		errs = append(errs, h.collectGarbage()) // closes the pipes that the fair queue keeps in a sync.Pool
	}
	if len(u.processes) > len(baseline.processes) {
		errs = append(errs, fmt.Errorf("processes %v instead of %v", u.processes, baseline.processes))
	}
	if u.goroutines > baseline.goroutines+3*spare {
		errs = append(errs, fmt.Errorf("%d goroutines instead of %d", u.goroutines, baseline.goroutines))
		for stack, count := range u.stacks {
			if more := count - baseline.stacks[stack]; more > 0 {
				errs = append(errs, fmt.Errorf("%d more in%s", more, stack))
			}
		}
	}
	return errors.Join(errs...)
}

func (h *host) collectGarbage() error {
	return h.within(reloadLimit, "GET", "/debug/pprof/heap?gc=1", "")
}
