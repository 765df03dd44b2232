//go:build e2e && linux

package outside

import (
	"os"
	"slices"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

func TestSlow(t *testing.T)  { runRows(t, false) }
func TestQuick(t *testing.T) { runRows(t, true) }

func runRows(t *testing.T, quick bool) {
	t.Parallel()
	for _, r := range parties {
		switch {
		case r.quick != quick:
		case r.together:
			t.Run(r.party, func(t *testing.T) { runRow(t, r) })
		default:
			for _, f := range r.faults {
				single := r
				single.faults = faults{f}
				t.Run(r.party+" "+string(f), func(t *testing.T) { runRow(t, single) })
			}
		}
	}
}

func runRow(t *testing.T, r row) {
	if slices.Contains(r.faults, unkillable) && os.Geteuid() != 0 {
		t.Skip("running a program as another user needs root")
	}
	if slices.Contains(r.faults, hungMount) || slices.Contains(r.faults, hungOpenFile) {
		needFUSE(t)
	}
	if proccluster.Isolate(t) {
		newScenario(t, r).run()
	}
}

func needFUSE(t *testing.T) {
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("a hung mount needs /dev/fuse: %v", err)
	}
	device.Close()
}
