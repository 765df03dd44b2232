package container

import (
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// LimitMemory sets Go's soft memory limit to 90% of the cgroup's limit, unless GOMEMLIMIT is set. The rest is left for the
// binary, socket buffers and script checks.
func LimitMemory(getenv func(string) string) { limitMemory(getenv, memlimit.FromCgroup) }

func limitMemory(getenv func(string) string, cgroupLimit func() (uint64, error)) {
	if getenv("GOMEMLIMIT") != "" {
		return
	}
	// An error means no limit or no readable cgroup, which is normal outside a container.
	if limit, err := cgroupLimit(); err == nil && limit > 0 {
		debug.SetMemoryLimit(int64(limit / 10 * 9))
	}
}
