package cli

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"lictor/internal/foundation/sys/subprocess"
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
	if !groupRemains(group) || subprocess.HasOnlyZombies(group) {
		t.Error("the running member was missed")
	}
	_ = member.Process.Kill()
	for err := error(unix.EINTR); errors.Is(err, unix.EINTR); {
		err = unix.Waitid(unix.P_PID, member.Process.Pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil)
	}
	if !groupRemains(group) || !subprocess.HasOnlyZombies(group) {
		t.Error("the zombie was missed")
	}
}

// A shellJob runs under a lock. Its shell ends at SIGTERM, while its command ignores that signal and echoes its input.
type shellJob struct {
	t          *testing.T
	input      *os.File
	output     *bufio.Reader // of the command and of the console
	lost, stop chan struct{}
	signals    chan os.Signal
	ended      chan struct{} // closed when Wait has returned
}

// startShellJob starts a job whose shell runs rest after it has started the command.
func startShellJob(t *testing.T, rest string, readsSignals bool) *shellJob {
	t.Helper()
	return startScript(t, `exec 3<&0; (trap '' TERM; echo started; exec cat <&3) & `+rest, readsSignals)
}

// startScript starts a job, and waits until it has printed "started".
func startScript(t *testing.T, script string, readsSignals bool) *shellJob {
	t.Helper()
	stdin, input, err1 := os.Pipe()
	output, stdout, err2 := os.Pipe()
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	_ = output.SetReadDeadline(time.Now().Add(time.Minute))
	j := &shellJob{t: t, input: input, output: bufio.NewReader(output), lost: make(chan struct{}), stop: make(chan struct{}),
		signals: make(chan os.Signal), ended: make(chan struct{})}
	console := &Console{Out: stdout, Err: stdout, Signals: j.signals}
	child, err := console.Start(ChildCommand{Args: []string{"/bin/sh", "-c", script}, Stdin: stdin, LockLost: j.lost})
	if err != nil {
		t.Fatal(err)
	}
	var signals chan os.Signal
	if readsSignals {
		signals = j.signals
	}
	go func() {
		defer close(j.ended)
		_ = child.Wait(j.stop, signals)
		_, _ = stdin.Close(), stdout.Close()
	}()
	t.Cleanup(func() {
		input.Close() // ends a command that survives
		<-j.ended
		output.Close()
	})
	j.expect("started")
	return j
}

func (j *shellJob) expect(prefix string) {
	j.t.Helper()
	if line, err := j.output.ReadString('\n'); !strings.HasPrefix(line, prefix) {
		j.t.Fatalf("got %q, %v; want %q", line, err, prefix)
	}
}

func (j *shellJob) expectAlive() {
	j.t.Helper()
	_, _ = j.input.WriteString("alive\n")
	j.expect("alive")
}

// expectEnd waits until both the command and Wait have ended without further output.
func (j *shellJob) expectEnd() {
	j.t.Helper()
	if rest, err := io.ReadAll(j.output); err != nil || len(rest) > 0 {
		j.t.Fatalf("got %q, %v; want the end of the job", rest, err)
	}
}

func TestStoppedJobKeepsItsLockUntilItsGroupEnds(t *testing.T) {
	t.Parallel()
	for end, cause := range map[string]func(*shellJob){
		"by itself":         func(j *shellJob) { j.input.Close() },
		"by another signal": func(j *shellJob) { j.signals <- syscall.SIGTERM },
		"by a lost lock":    func(j *shellJob) { close(j.lost) },
	} {
		for _, command := range []string{"lock", "watch"} {
			t.Run(command+" "+end, func(t *testing.T) {
				t.Parallel()
				j := startShellJob(t, "wait", command == "lock")
				if command == "lock" {
					j.signals <- os.Interrupt
				} else {
					close(j.stop)
				}
				j.signals <- syscall.SIGTERM // too early to kill
				j.expect("Holding the lock")
				j.expectAlive()
				cause(j)
				j.expectEnd()
			})
		}
	}
}

func TestGroupIsKilledAfterTheGracePeriod(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rest string
		lose bool
	}{
		"a lost lock ends the shell":  {"wait", true},
		"the shell outlives a signal": {"trap '' TERM; echo started; wait", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := startShellJob(t, c.rest, true)
			start := time.Now()
			if c.lose {
				close(j.lost)
			} else {
				j.expect("started")
				j.signals <- os.Interrupt
			}
			j.expectEnd()
			if elapsed := time.Since(start); elapsed < ChildGrace {
				t.Errorf("killed after %s", elapsed)
			}
		})
	}
}

func TestBackgroundProcessOutlivesAJobThatEndsByItself(t *testing.T) {
	t.Parallel()
	j := startShellJob(t, "exit", true)
	<-j.ended
	j.expectAlive()
}
