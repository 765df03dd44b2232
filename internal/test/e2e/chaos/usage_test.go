//go:build e2e

package chaos

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// medianAndMax formats the median and maximum of values, which it sorts in place.
func medianAndMax(values []float64) string {
	slices.Sort(values)
	return fmt.Sprintf("%8.2f %8.2f", values[len(values)/2], values[len(values)-1])
}

// usageTable formats the usage of servers and clients. Each process has two samples, taken interval apart.
func usageTable(kinds map[string][][2]proccluster.Usage, interval time.Duration) string {
	lines := []string{fmt.Sprintf("%-8s %5s  %17s  %17s  %17s", "", "", "MiB resident", "MiB anonymous", "CPU ms per s"),
		fmt.Sprintf("%-8s %5s  %8s %8s  %8s %8s  %8s %8s", "", "n", "median", "max", "median", "max", "median", "max")}
	for _, kind := range []string{"servers", "clients"} {
		var resident, anon, cpu []float64
		for _, c := range kinds[kind] {
			resident, anon = append(resident, c[1].Memory), append(anon, c[1].AnonymousMemory)
			cpu = append(cpu, float64(c[1].CPU-c[0].CPU)/float64(interval)*1000)
		}
		lines = append(lines, fmt.Sprintf("%-8s %5d  %s  %s  %s", kind, len(cpu), medianAndMax(resident), medianAndMax(anon), medianAndMax(cpu)))
	}
	return strings.Join(lines, "\n")
}
