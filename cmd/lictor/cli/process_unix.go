//go:build unix

package cli

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// NotifyMetricsDump subscribes to the signal that triggers a metrics dump.
func NotifyMetricsDump(to chan<- os.Signal) { signal.Notify(to, syscall.SIGUSR1) }

// notifyUserSignals subscribes to the user-defined signals.
func notifyUserSignals(to chan<- os.Signal) { signal.Notify(to, syscall.SIGUSR1, syscall.SIGUSR2) }

// setProcessGroup gives the command its own process group, so that signals reach its descendants.
func setProcessGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// signal signals the child. It ignores errors, because the child may have exited.
func (ch *Child) signal(s os.Signal) {
	n, ok := s.(syscall.Signal)
	if ch.foreground || !ok {
		_ = ch.cmd.Process.Signal(s)
		return
	}
	_ = syscall.Kill(-ch.cmd.Process.Pid, n)
}
