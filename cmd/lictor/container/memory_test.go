package container

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

func TestMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for name, c := range map[string]struct {
		env    string
		cgroup uint64
		err    error
		want   int64
	}{
		"cgroup limit":    {cgroup: 1000 << 20, want: 900 << 20},
		"GOMEMLIMIT wins": {env: "off", cgroup: 1000 << 20, want: math.MaxInt64},
		"no limit":        {err: memlimit.ErrNoLimit, want: math.MaxInt64},
	} {
		debug.SetMemoryLimit(math.MaxInt64)
		limitMemory(func(string) string { return c.env }, func() (uint64, error) { return c.cgroup, c.err })
		if got := debug.SetMemoryLimit(-1); got != c.want {
			t.Errorf("%s: limit is %d, want %d", name, got, c.want)
		}
	}
}

func TestSpareThreshold(t *testing.T) {
	provide := func(bytes uint64) func() (uint64, error) {
		return func() (uint64, error) {
			if bytes == 0 {
				return 0, memlimit.ErrNoLimit
			}
			return bytes, nil
		}
	}
	for name, c := range map[string]struct {
		limit, want  int64
		host, cgroup uint64
	}{
		"limit":                      {limit: 200 << 20, host: 16 << 30, cgroup: 256 << 20, want: 150 << 20},
		"no limit":                   {limit: math.MaxInt64, host: 16 << 30, want: 3 << 30},
		"GOMEMLIMIT=off in a cgroup": {limit: math.MaxInt64, host: 16 << 30, cgroup: 256 << 20, want: 48 << 20},
		"limit above the cgroup":     {limit: 1 << 30, host: 16 << 30, cgroup: 256 << 20, want: 192 << 20},
		"unknown host":               {limit: math.MaxInt64, want: 384 << 20},
	} {
		if got := spareThreshold(c.limit, provide(c.host), provide(c.cgroup)); got != c.want {
			t.Errorf("%s: %d MiB, want %d", name, got>>20, c.want>>20)
		}
	}
}

func TestSpareMemoryFollowsTheHeap(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const size = 64 << 20
	spare := SpareMemory()
	runtime.GC()
	before := spare()
	held := make([]byte, size)
	during := spare()
	runtime.KeepAlive(held)
	runtime.GC()
	if after := spare(); min(before, after)-during < size/2 {
		t.Errorf("%d MiB were spare before an allocation, %d during it and %d after it", before>>20, during>>20, after>>20)
	}
}

func TestResultCacheBytes(t *testing.T) {
	for name, c := range map[string]struct {
		limit int64
		host  uint64
		err   error
		want  int64
	}{
		"small limit":  {limit: 128 << 20, host: 64 << 30, want: 32 << 20},
		"medium limit": {limit: 4 << 30, host: 64 << 30, want: 256 << 20},
		"large limit":  {limit: 32 << 30, host: 64 << 30, want: 512 << 20},
		"small host":   {limit: math.MaxInt64, host: 512 << 20, want: 32 << 20},
		"medium host":  {limit: math.MaxInt64, host: 1 << 30, want: 64 << 20},
		"large host":   {limit: math.MaxInt64, host: 64 << 30, want: 128 << 20},
		"unknown host": {limit: math.MaxInt64, err: memlimit.ErrNoLimit, want: 32 << 20},
	} {
		if got := resultCacheBytes(c.limit, func() (uint64, error) { return c.host, c.err }); got != c.want {
			t.Errorf("%s: %d MiB, want %d", name, got>>20, c.want>>20)
		}
	}
}
