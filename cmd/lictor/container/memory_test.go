package container

import (
	"math"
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
