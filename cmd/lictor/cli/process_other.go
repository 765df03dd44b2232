//go:build !unix

package cli

import (
	"os"
	"os/exec"
)

// NotifyMetricsDump does nothing: this platform has no SIGUSR1.
func NotifyMetricsDump(chan<- os.Signal) {}

// setProcessGroup does nothing: there are no process groups.
func setProcessGroup(*exec.Cmd) {}

// signal kills the child, regardless of the signal.
func (ch *Child) signal(os.Signal) { _ = ch.cmd.Process.Kill() }

// notifyUserSignals does nothing: this platform has no user-defined signals.
func notifyUserSignals(chan<- os.Signal) {}
