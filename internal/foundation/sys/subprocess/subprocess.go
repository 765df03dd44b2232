// Package subprocess runs a command, manages its process group and captures its output up to a size limit.
package subprocess

import (
	"context"
	"io"
	"os"
	"os/exec"
	"time"
)

// outputGrace is how long to wait for output after a command exits, in case a background job holds the pipe open.
const outputGrace = time.Second

// A Command is what to run.
type Command struct {
	Args   []string  // the program and its arguments, without a shell
	Env    []string  // besides our own environment
	Stdin  io.Reader // nothing if nil
	Output io.Writer // gets both outputs, from one goroutine at a time
	Stderr io.Writer // if set, gets standard error instead of Output
	// Drainer takes over Output's pipe if a background job still holds it after the command has exited. With nil, the pipe
	// is closed, and the job dies of SIGPIPE at its next write.
	Drainer *Drainer
}

// Run runs a command and returns its exit code, or -1 if a signal ended it. When ctx ends, it kills the command and its
// descendants. It returns an error if the command cannot start.
func Run(ctx context.Context, c Command) (code int, err error) {
	cmd := exec.CommandContext(ctx, c.Args[0], c.Args[1:]...)
	output := c.Output
	if c.Drainer != nil {
		p, err := newOutputPipe(c.Output)
		if err != nil {
			return -1, err
		}
		defer p.finish(c.Drainer)
		output = p.writeEnd
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, output, output
	if c.Stderr != nil {
		cmd.Stderr = c.Stderr
	}
	if len(c.Env) > 0 {
		cmd.Env = append(os.Environ(), c.Env...)
	}
	cmd.WaitDelay = outputGrace
	group := &Group{Cmd: cmd}
	cmd.Cancel = func() error { return group.Signal(os.Kill) }
	if err := group.Start(); err != nil {
		return -1, err
	}
	err = group.Wait()
	if cmd.ProcessState == nil {
		return -1, err
	}
	return cmd.ProcessState.ExitCode(), nil
}

// Shell is ShellFrom with the environment of this process.
func Shell(line string) []string { return ShellFrom(os.Getenv, line) }
