package container

import (
	"math"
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

// The result cache of a server takes a share of its memory. The health of 200,000 instances needs about 64 MiB.
const (
	cacheShare         = 16
	minCache, maxCache = 32 << 20, 512 << 20
	// maxAssumedLimit is the most that a server without a memory limit counts as its own, because it may share the host.
	maxAssumedLimit = 2 << 30
)

// ResultCacheBytes returns the size of a server's result cache: a share of Go's soft memory limit, or of the host's memory if
// there is none. Call LimitMemory first.
func ResultCacheBytes() int64 { return resultCacheBytes(debug.SetMemoryLimit(-1), memlimit.FromSystem) }

func resultCacheBytes(limit int64, hostMemory func() (uint64, error)) int64 {
	if limit == math.MaxInt64 {
		host, err := hostMemory()
		if err != nil {
			return minCache
		}
		limit = int64(min(host, maxAssumedLimit))
	}
	return min(max(limit/cacheShare, minCache), maxCache)
}
