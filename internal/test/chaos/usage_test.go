//go:build chaos

package chaos

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A usage is the resource usage of a process.
type usage struct {
	resident, anon float64       // resident set size and its anonymous part, in MiB
	cpu            time.Duration // CPU time since the process started
}

// readUsage reads a process's resource usage from /proc.
func readUsage(pid int) (c usage, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return c, err
	}
	for line := range strings.Lines(string(status)) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		kib, _ := strconv.ParseFloat(fields[1], 64)
		switch fields[0] {
		case "VmRSS:":
			c.resident = kib / 1024
		case "RssAnon:":
			c.anon = kib / 1024
		}
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return c, err
	}
	const hertz, user, system = 100, 11, 12 // user and system are field indexes, counted from after the command name
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	for _, n := range []int{user, system} {
		ticks, err := strconv.ParseInt(fields[n], 10, 64)
		if err != nil {
			return c, fmt.Errorf("/proc/%d/stat: %w", pid, err)
		}
		c.cpu += time.Duration(ticks) * time.Second / hertz
	}
	return c, nil
}

// medianAndMax formats the median and maximum of values, which it sorts in place.
func medianAndMax(values []float64) string {
	slices.Sort(values)
	return fmt.Sprintf("%8.2f %8.2f", values[len(values)/2], values[len(values)-1])
}

// usageTable formats the usage of servers and clients. Each process has two samples, taken interval apart.
func usageTable(kinds map[string][][2]usage, interval time.Duration) string {
	lines := []string{fmt.Sprintf("%-8s %5s  %17s  %17s  %17s", "", "", "MiB resident", "MiB anonymous", "CPU ms per s"),
		fmt.Sprintf("%-8s %5s  %8s %8s  %8s %8s  %8s %8s", "", "n", "median", "max", "median", "max", "median", "max")}
	for _, kind := range []string{"servers", "clients"} {
		var resident, anon, cpu []float64
		for _, c := range kinds[kind] {
			resident, anon = append(resident, c[1].resident), append(anon, c[1].anon)
			cpu = append(cpu, float64(c[1].cpu-c[0].cpu)/float64(interval)*1000)
		}
		lines = append(lines, fmt.Sprintf("%-8s %5d  %s  %s  %s", kind, len(cpu), medianAndMax(resident), medianAndMax(anon), medianAndMax(cpu)))
	}
	return strings.Join(lines, "\n")
}
