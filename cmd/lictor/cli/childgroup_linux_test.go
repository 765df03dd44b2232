package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// startInGroup starts a process that runs until the test ends. It joins a process group, or leads a new one if group is 0.
func startInGroup(t *testing.T, group int) *exec.Cmd {
	t.Helper()
	cmd := exec.Command("sleep", "600")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	return cmd
}

func TestZombiesDoNotDelayTheEndOfAGroup(t *testing.T) {
	leader := startInGroup(t, 0)
	group := leader.Process.Pid
	member := startInGroup(t, group)
	if groupRemains(group) {
		t.Error("a group whose ID belongs to a process counts as that of a reaped child")
	}
	_, _ = leader.Process.Kill(), leader.Wait()
	if !groupRemains(group) || hasOnlyZombies(group) {
		t.Error("the running member was missed")
	}
	_ = member.Process.Kill()
	for err := error(unix.EINTR); errors.Is(err, unix.EINTR); {
		err = unix.Waitid(unix.P_PID, member.Process.Pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil)
	}
	if !groupRemains(group) || !hasOnlyZombies(group) {
		t.Error("the zombie was missed")
	}
}

// The shell ends at once, while its command ignores SIGTERM and echoes its input.
func TestOnlyALostLockKillsTheRestOfTheGroup(t *testing.T) {
	for _, cause := range []string{"lost lock", "stop", "Ctrl-C", "exit", "exit after a lost lock"} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			stdin, input, err1 := os.Pipe()
			output, stdout, err2 := os.Pipe()
			if err1 != nil || err2 != nil {
				t.Fatal(err1, err2)
			}
			defer input.Close() // ends a command that survives
			defer output.Close()
			script := `exec 3<&0; (trap '' TERM; echo started; exec cat <&3) &`
			if cause != "exit" {
				script += " wait"
			}
			if cause == "exit after a lost lock" {
				script = "trap 'exit 1' TERM; " + script
			}
			lost, stop, signals := make(chan struct{}), make(chan struct{}), make(chan os.Signal, 1)
			child, err := (&Console{Out: stdout}).Start(ChildCommand{Args: []string{"/bin/sh", "-c", script}, Stdin: stdin, LockLost: lost})
			if err != nil {
				t.Fatal(err)
			}
			_, _ = stdin.Close(), stdout.Close()
			_ = output.SetReadDeadline(time.Now().Add(time.Minute))
			lines := bufio.NewReader(output)
			if _, err := lines.ReadString('\n'); err != nil {
				t.Fatal(err)
			}
			switch cause {
			case "lost lock", "exit after a lost lock":
				close(lost)
			case "stop":
				close(stop)
			case "Ctrl-C":
				signals <- os.Interrupt
			}
			start := time.Now()
			_ = child.Wait(stop, signals)
			if !strings.HasSuffix(cause, "lost lock") {
				_, _ = input.WriteString("alive\n")
				if line, err := lines.ReadString('\n'); line != "alive\n" {
					t.Errorf("the command did not survive: %v", err)
				}
			} else if _, err := io.ReadAll(lines); err != nil || time.Since(start) < childGrace {
				t.Errorf("the command was not killed at the end of its grace period: %v after %s", err, time.Since(start))
			}
		})
	}
}

// The subshell acts like a nested lictor lock, which kills its job just after the same grace period.
func TestNestedLockGetsTimeToKillItsJob(t *testing.T) {
	t.Parallel()
	output, stdout, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	script := fmt.Sprintf(`(trap 'sleep %g; echo killed the job; exit' TERM; (echo started; exec sleep 60) & wait) & wait`, childGrace.Seconds()+0.1)
	lost := make(chan struct{})
	child, err := (&Console{Out: stdout}).Start(ChildCommand{Args: []string{"/bin/sh", "-c", script}, LockLost: lost})
	if err != nil {
		t.Fatal(err)
	}
	_, _ = stdout.Close(), output.SetReadDeadline(time.Now().Add(time.Minute))
	lines := bufio.NewReader(output)
	if _, err := lines.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	close(lost)
	_ = child.Wait(nil, nil)
	if rest, err := io.ReadAll(lines); string(rest) != "killed the job\n" {
		t.Errorf("the nested command printed %q: %v", rest, err)
	}
}
