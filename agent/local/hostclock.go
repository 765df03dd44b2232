package local

import (
	"os"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/host"
)

// A HostTime is a timestamp that processes on one host can compare.
type HostTime struct {
	BootID string        // "" except on Linux
	Uptime time.Duration // 0 if unknown
	Wall   time.Time
}

func readHostTime() HostTime {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // HostTime allows for both failures
	seconds, _ := host.Uptime()
	return HostTime{BootID: strings.TrimSpace(string(id)), Uptime: time.Duration(seconds) * time.Second, Wall: time.Now()}
}

// sameBoot reports whether the host is known not to have rebooted since an earlier time. Without a boot ID, the uptime and the wall
// clock must have advanced equally, so a clock step counts as a reboot.
func (t HostTime) sameBoot(earlier HostTime) bool {
	const tolerance = 3 * time.Second
	elapsed := t.Uptime - earlier.Uptime
	if t.BootID != earlier.BootID || earlier.Uptime <= 0 || elapsed < 0 {
		return false
	}
	return t.BootID != "" || (t.Wall.Sub(earlier.Wall)-elapsed).Abs() < tolerance
}
