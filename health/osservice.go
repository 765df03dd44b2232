package health

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/sys/subprocess"
	"lictor/internal/foundation/sys/winservice"
)

// An osServiceProber passes while a systemd unit is active or a Windows service is running.
type osServiceProber struct {
	systemctl, service string
	timeout            time.Duration
	drainer            *subprocess.Drainer
}

func newOSService(env environment, d *catalog.CheckDefinition) (prober, error) {
	return &osServiceProber{env.systemctl, d.OSService, timeout(d, DefaultTimeout), env.drainer}, nil
}

func (p *osServiceProber) probe(ctx context.Context) result {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	out := subprocess.NewTail(DefaultOutputMaxSize)
	if runtime.GOOS == "windows" {
		var r result
		if call := abandon.Start(func() { r = p.probeWindows() }); !call.WaitWithGrace(ctx) {
			return timedOut(p.timeout, out, &subprocess.AbandonedError{Reason: "the service control manager did not respond", Running: call.Running})
		}
		return r
	}
	if runtime.GOOS != "linux" {
		return critical(fmt.Sprintf("OS service checks need systemd; they are not supported on %s", runtime.GOOS))
	}
	code, err := subprocess.Run(ctx, subprocess.Command{Args: []string{p.systemctl, "is-active", "--", p.service}, Output: out, Drainer: p.drainer})
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return timedOut(p.timeout, out, err)
	case errors.Is(err, exec.ErrNotFound):
		return critical("OS service checks need systemd: systemctl is not installed")
	case err != nil:
		return failed(err)
	case code == 0:
		return passing(fmt.Sprintf("Service %q is %s", p.service, unitState(out, "active")))
	}
	return critical(fmt.Sprintf("Service %q is not active: %s", p.service, unitState(out, "unknown")))
}

func (p *osServiceProber) probeWindows() result {
	state, running, err := winservice.State(p.service)
	switch {
	case err != nil:
		return failed(err)
	case running:
		return passing(fmt.Sprintf("Service %q is running", p.service))
	}
	return critical(fmt.Sprintf("Service %q is not running: %s", p.service, state))
}

// unitState returns systemctl's output, or fallback if that is empty.
func unitState(out *subprocess.Tail, fallback string) string {
	if text := strings.TrimSpace(out.Text()); text != "" {
		return text
	}
	return fallback
}
