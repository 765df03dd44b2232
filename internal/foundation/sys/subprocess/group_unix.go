//go:build unix

package subprocess

import (
	"errors"
	"fmt"
	"io/fs"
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
	// Guarded kills the group if this process ends before it calls Release. It has no effect with Foreground, or on a system
	// without /bin/sh.
	Guarded bool

	guard *guard
}

// Start starts the command. If it succeeds, the caller must call Wait and then Release.
func (g *Group) Start() (err error) {
	if g.Guarded && !g.Foreground {
		g.guard, err = startGuard()
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("start guard process: %w", err)
	}
	g.Cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: !g.Foreground}
	if err := g.Cmd.Start(); err != nil {
		g.Release()
		return err
	}
	g.guard.assign(g.Cmd.Process.Pid)
	return nil
}

// Release lets the remaining descendants outlive this process.
func (g *Group) Release() { g.guard.dismiss() }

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
