package main

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

// childCommand describes a child process.
type childCommand struct {
	args  []string
	shell bool      // join Args with spaces and run them in a shell
	stdin io.Reader // nil for no input
	env   []string  // added to the parent's environment
	// Foreground keeps the child in the parent's process group, so that it can read the terminal. Signals then do not reach
	// its descendants.
	foreground bool
}

// child is a running child process. The caller must call Wait.
type child struct {
	cmd        *exec.Cmd
	foreground bool
	done       chan error     // receives the result of cmd.Wait
	others     chan os.Signal // signals to forward unchanged
}

// childGrace is the delay between SIGTERM and SIGKILL.
const childGrace = 5 * time.Second

func (c *console) start(what childCommand) (*child, error) {
	name, args := what.args[0], what.args[1:]
	if what.shell {
		if name = c.getenv("SHELL"); name == "" {
			name = "/bin/sh"
		}
		args = []string{"-c", strings.Join(what.args, " ")}
	}
	cmd := exec.Command(name, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = what.stdin, c.out, c.err
	cmd.Env = append(os.Environ(), what.env...)
	cmd.WaitDelay = childGrace
	if !what.foreground {
		lead(cmd)
	}
	ch := &child{cmd: cmd, foreground: what.foreground, done: make(chan error, 1), others: make(chan os.Signal, 8)}
	notifyOfOthers(ch.others)
	if err := cmd.Start(); err != nil {
		signal.Stop(ch.others)
		return nil, err
	}
	go func() { ch.done <- cmd.Wait() }()
	return ch, nil
}

// wait blocks until the child exits. When stop is closed or a termination signal arrives, it sends SIGTERM and later
// SIGKILL. It forwards SIGHUP, SIGUSR1 and SIGUSR2 unchanged.
func (ch *child) wait(stop <-chan struct{}, signals <-chan os.Signal) error {
	defer signal.Stop(ch.others)
	var late <-chan time.Time
	end := func() {
		ch.signal(syscall.SIGTERM)
		if late == nil {
			late = time.After(childGrace)
		}
	}
	for {
		select {
		case err := <-ch.done:
			if errors.Is(err, exec.ErrWaitDelay) {
				return nil // The child succeeded, but a descendant holds its output open.
			}
			return err
		case <-stop:
			stop = nil
			end()
		case s := <-signals:
			if s == syscall.SIGHUP {
				ch.signal(s)
				continue
			}
			end()
		case s := <-ch.others:
			ch.signal(s)
		case <-late:
			ch.signal(os.Kill)
		}
	}
}
