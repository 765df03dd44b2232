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
