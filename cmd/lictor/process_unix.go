//go:build unix

package main

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// notifyOfDumps subscribes to the signal that triggers a metrics dump.
func notifyOfDumps(to chan<- os.Signal) { signal.Notify(to, syscall.SIGUSR1) }

// notifyOfOthers subscribes to the user-defined signals.
func notifyOfOthers(to chan<- os.Signal) { signal.Notify(to, syscall.SIGUSR1, syscall.SIGUSR2) }

// lead gives the command its own process group, so that signals reach its descendants.
func lead(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// signal signals the child. It ignores errors, because the child may have exited.
func (ch *child) signal(s os.Signal) {
	n, ok := s.(syscall.Signal)
	if ch.foreground || !ok {
		_ = ch.cmd.Process.Signal(s)
		return
	}
	_ = syscall.Kill(-ch.cmd.Process.Pid, n)
}
