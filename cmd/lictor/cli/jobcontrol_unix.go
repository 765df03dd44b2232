//go:build unix

package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// foregroundPoll is how often to check whether this process has come to the foreground. A shell's fg sends no signal to a running job.
const foregroundPoll = 200 * time.Millisecond

// A terminalJob is a child in a process group of its own, which the kernel stops when it reads or configures the terminal. Like a shell,
// this process then makes that group the terminal's foreground group. It does not do so earlier, because the other commands of its
// pipeline would lose the terminal.
type terminalJob struct {
	tty    int         // descriptor of the controlling terminal
	pid    int         // also the ID of the child's process group
	wanted bool        // the child is stopped until it gets the terminal
	modes  *term.State // from before the child first got the terminal

	stops chan os.Signal // takes the signals that would stop this process; nobody reads it
}

// mustShareGroup reports whether a child must stay in this process's group to read its input. Lending the terminal is not enough:
// that needs the child to stop, and wrappers such as runuser, or commands in a shell's $(...), do not.
func mustShareGroup(stdin io.Reader) bool {
	file, ok := stdin.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// waitOnTerminal waits for the child, and lends it the controlling terminal, if any, when it needs it.
func (ch *Child) waitOnTerminal(c *Console) error {
	if ch.group.Foreground || syscall.Getpgrp() == 0 { // a group outside this PID namespace could not get the terminal back
		return ch.group.Wait()
	}
	tty, err := syscall.Open("/dev/tty", syscall.O_RDWR|syscall.O_CLOEXEC|syscall.O_NONBLOCK, 0)
	if err != nil {
		return ch.group.Wait()
	}
	defer syscall.Close(tty)
	job := &terminalJob{tty: tty, pid: ch.group.Cmd.Process.Pid, stops: make(chan os.Signal, 1)}
	defer signal.Stop(job.stops)
	status, err := job.wait(c)
	if job.reclaim() && status.Signaled() {
		if job.modes != nil {
			_ = term.Restore(tty, job.modes) // a password prompt leaves echo off
		}
		if status.Signal() == syscall.SIGINT {
			// Ctrl-C reached only the child. Pass it on to this process and its script, and let Wait end the child's descendants.
			_ = syscall.Kill(0, syscall.SIGINT)
			select {
			case <-ch.ending:
			case <-time.After(ChildGrace):
			}
		}
	}
	_ = ch.group.Wait() // fails because the child has been reaped, but finishes copying its streams
	switch {
	case err != nil:
		return fmt.Errorf("wait: %w", err)
	case status.Signaled():
		return fmt.Errorf("signal: %s", status.Signal())
	case status.ExitStatus() != 0:
		return fmt.Errorf("exit status %d", status.ExitStatus())
	}
	return nil
}

// wait handles the child's stops until it ends, and reaps it. Package os does not report stops.
func (j *terminalJob) wait(c *Console) (status syscall.WaitStatus, err error) {
	for {
		options := syscall.WUNTRACED
		if j.wanted {
			// Pause before the first attempt too: sudo catches the signal and then stops itself, so it could miss an early SIGCONT.
			time.Sleep(foregroundPoll)
			if !j.lend() {
				options |= syscall.WNOHANG
			}
		}
		pid, err := syscall.Wait4(j.pid, &status, options, nil)
		switch stop := status.StopSignal(); {
		case pid == 0, errors.Is(err, syscall.EINTR):
		case err != nil, status.Exited(), status.Signaled():
			return status, err
		case stop == syscall.SIGTTIN, stop == syscall.SIGTTOU:
			// This process does not stop with the child, because it would lose its lock.
			if j.wanted = true; !j.inForeground(syscall.Getpgrp()) {
				c.Warnf("The child command is waiting for the terminal. Bring this command to the foreground with fg.\n")
			}
		case j.reclaim() && stop == syscall.SIGTSTP:
			j.suspend()
		}
	}
}

// suspend passes Ctrl-Z on to this process's group, so that the user gets the shell back. It continues the child after fg or bg.
func (j *terminalJob) suspend() {
	_ = syscall.Kill(0, syscall.SIGTSTP)
	time.Sleep(foregroundPoll) // the stop is asynchronous, and does not happen if no shell could undo it
	if !j.lend() {
		_ = syscall.Kill(-j.pid, syscall.SIGCONT)
	}
}

func (j *terminalJob) inForeground(group int) bool {
	current, err := unix.IoctlGetInt(j.tty, unix.TIOCGPGRP)
	return err == nil && current == group
}

// lend gives the terminal to the child and continues it, if this process has the terminal. It reports whether it did.
func (j *terminalJob) lend() bool {
	if !j.inForeground(syscall.Getpgrp()) {
		return false
	}
	if j.modes == nil {
		j.modes, _ = term.GetState(j.tty) // nil if that fails
		// The kernel stops this whole group when a pager in it uses the terminal. This process must still notice a lost lock.
		signal.Notify(j.stops, syscall.SIGTTIN, syscall.SIGTTOU)
	}
	if unix.IoctlSetPointerInt(j.tty, unix.TIOCSPGRP, j.pid) != nil {
		return false
	}
	j.wanted = false
	_ = syscall.Kill(-j.pid, syscall.SIGCONT) // the child may have been killed
	return true
}

// reclaim takes the terminal back if the child has it, and reports whether it had.
func (j *terminalJob) reclaim() bool {
	if !j.inForeground(j.pid) {
		return false
	}
	// Doing this from the background raises SIGTTOU. Go cannot undo signal.Ignore, and later children would inherit it. So a forked
	// process does it, with its signals blocked, before its exec fails.
	attributes := &syscall.SysProcAttr{Foreground: true, Pgid: syscall.Getpgrp(), Ctty: j.tty}
	_, _ = syscall.ForkExec(os.DevNull, []string{os.DevNull}, &syscall.ProcAttr{Sys: attributes})
	_ = syscall.Kill(0, syscall.SIGCONT) // a pager may have been stopped meanwhile
	return true
}
