package logging

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitForSyslog(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		failure                 error
		up, interrupted, waited time.Duration
	}{
		"running":     {errNoSyslog, 0, never, 0},
		"late":        {errNoSyslog, 5 * time.Second, never, 5 * time.Second},
		"absent":      {errNoSyslog, never, never, time.Minute},
		"interrupted": {errNoSyslog, never, time.Second, time.Second},
		"unsupported": {errors.ErrUnsupported, never, never, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			start := time.Now()
			awaitDial(slog.New(slog.NewTextHandler(&out, nil)), func() bool { return time.Since(start) >= c.interrupted }, func() error {
				if time.Since(start) < c.up {
					return c.failure
				}
				return nil
			})
			if waited := time.Since(start); waited != c.waited || (strings.Count(out.String(), "waiting for syslog") == 1) != (waited > 0) {
				t.Errorf("%s: waited %s, want %s; logged %q", name, waited, c.waited, &out)
			}
		})
	}
}
