//go:build unix

package subprocess

import (
	"os"
	"os/exec"
	"syscall"
)

// A Group is a command and its descendants: a process group.
type Group struct {
	Cmd *exec.Cmd
	// Foreground keeps the command in the caller's process group, so that it can read the terminal. Signals then do not
	// reach its descendants.
	Foreground bool
}

// Start starts the command. If it succeeds, the caller must call Wait.
func (g *Group) Start() error {
	g.Cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: !g.Foreground}
	return g.Cmd.Start()
}

// Wait waits for the command. Descendants that outlive it keep running.
func (g *Group) Wait() error { return g.Cmd.Wait() }

// Signal sends a signal to the group.
func (g *Group) Signal(s os.Signal) error {
	n, ok := s.(syscall.Signal)
	if g.Foreground || !ok {
		return g.Cmd.Process.Signal(s)
	}
	return syscall.Kill(-g.Cmd.Process.Pid, n)
}
