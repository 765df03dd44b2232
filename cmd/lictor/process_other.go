//go:build !unix

package main

import (
	"os"
	"os/exec"
)

// notifyOfDumps does nothing: this platform has no SIGUSR1.
func notifyOfDumps(chan<- os.Signal) {}

// lead does nothing: there are no process groups.
func lead(*exec.Cmd) {}

// signal kills the child, regardless of the signal.
func (ch *child) signal(os.Signal) { _ = ch.cmd.Process.Kill() }

// notifyOfOthers does nothing: this platform has no user-defined signals.
func notifyOfOthers(chan<- os.Signal) {}
