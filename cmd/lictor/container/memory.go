package container

import (
	"math"
	"runtime/debug"
	"runtime/metrics"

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

// SpareMemory returns a function that reports how far the memory in use is below three quarters of the soft limit. Call LimitMemory first.
func SpareMemory() func() int64 {
	threshold := spareThreshold(debug.SetMemoryLimit(-1), memlimit.FromSystem, memlimit.FromCgroup)
	return func() int64 { return threshold - memoryInUse() }
}

// spareThreshold assumes a limit of a quarter of the host if there is none. A cgroup counts as the host, because GOMEMLIMIT may ignore it.
func spareThreshold(limit int64, hostMemory, cgroupLimit func() (uint64, error)) int64 {
	host, err := hostMemory()
	if err != nil {
		host = maxAssumedLimit
	}
	if cgroup, err := cgroupLimit(); err == nil && cgroup > 0 {
		host = min(host, cgroup)
	}
	if limit == math.MaxInt64 {
		limit = int64(host / 4)
	}
	return min(limit, int64(host)) / 4 * 3
}

// memoryInUse returns the runtime's memory without the free heap. It includes garbage, because the live size is as old as the last collection.
func memoryInUse() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/memory/classes/heap/free:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() - s[1].Value.Uint64() - s[2].Value.Uint64())
}
