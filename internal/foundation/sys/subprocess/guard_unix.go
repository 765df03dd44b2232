//go:build unix

package subprocess

import (
	"fmt"
	"io"
	"os/exec"
	"syscall"
)

// guardScript reads the ID of a process group, and kills that group at the end of its input. It ignores the signals that a
// supervisor sends to all processes of a service.
const guardScript = `trap '' HUP INT TERM; read -r group || exit; read -r _; kill -s KILL -- "-$group"`

// A guard is a process that kills a process group when this process ends, even by SIGKILL. Its input is a pipe that only this
// process holds open. A nil guard does nothing.
type guard struct {
	cmd   *exec.Cmd
	input io.Writer
}

// startGuard starts a guard that has no group yet. The caller must call dismiss.
func startGuard() (*guard, error) {
	cmd := exec.Command("/bin/sh", "-c", guardScript)
	cmd.Dir, cmd.Env = "/", []string{}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // it must survive a kill of this process's group
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &guard{cmd, input}, nil
}

// assign names the group to kill.
func (g *guard) assign(group int) {
	if g != nil {
		fmt.Fprintln(g.input, group) // fails only if somebody has killed the guard
	}
}

// dismiss ends the guard, and leaves its group running.
func (g *guard) dismiss() {
	if g != nil {
		_ = g.cmd.Process.Kill()
		_ = g.cmd.Wait() // reports the kill
	}
}
