package subprocess

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"lictor/internal/test/kit/tier"
)

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// hangOpen makes each open of a file wait until release is called, as on a hung mount. A lease does that without privileges.
func hangOpen(t *testing.T, path string) (release func()) {
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		t.Skipf("the file system has no leases: %v", err)
	}
	return func() { f.Close() }
}

func TestProgramThatCannotBeOpened(t *testing.T) {
	tier.Slow(t)
	for _, hung := range []string{"program", "interpreter"} {
		t.Run(hung, func(t *testing.T) {
			dir := t.TempDir()
			program := filepath.Join(dir, "program")
			if err := errors.Join(os.WriteFile(program, []byte("#!"+dir+"/interpreter -x\n"), 0o700),
				os.WriteFile(dir+"/interpreter", []byte("#!/bin/sh\necho ran >>"+dir+"/runs\n"), 0o700)); err != nil {
				t.Fatal(err)
			}
			release := hangOpen(t, filepath.Join(dir, hung))
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			_, err := Run(ctx, Command{Args: []string{program}})
			run, ok := errors.AsType[*AbandonedError](err)
			if !ok || !strings.Contains(run.Reason, "did not start") || !run.Running(ctx) {
				t.Fatalf("got %v", err)
			}
			release()
			eventually(t, "the abandoned run has ended", func() bool { return !run.Running(ctx) })
			code, err := Run(t.Context(), Command{Args: []string{program}})
			if runs, _ := os.ReadFile(dir + "/runs"); code != 0 || err != nil || string(runs) != "ran\n" {
				t.Errorf("after the recovery: code %d, error %v, runs %q", code, err, runs)
			}
		})
	}
}

// Checks and handlers may run the same program, so its hung runs must not hold back another caller's.
func TestRunsOfOneProgramShareNoBound(t *testing.T) {
	tier.Slow(t)
	program := filepath.Join(t.TempDir(), "program")
	if err := os.WriteFile(program, nil, 0o700); err != nil {
		t.Fatal(err)
	}
	hangOpen(t, program)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	var callers sync.WaitGroup
	for range 2 * maxAbandoned {
		callers.Go(func() {
			_, err := Run(ctx, Command{Args: []string{program}})
			if run, ok := errors.AsType[*AbandonedError](err); !ok || run.Starting {
				t.Errorf("got %v, want a program that cannot be read", err)
			}
		})
	}
	callers.Wait()
	if err := errors.Join(os.Remove(program), os.WriteFile(program, []byte("#!/bin/sh\n"), 0o700)); err != nil { // the hung opens stay
		t.Fatal(err)
	}
	if code, err := Run(t.Context(), Command{Args: []string{program}}); code != 0 || err != nil {
		t.Errorf("beside hung runs: code %d, error %v", code, err)
	}
}

type writerFunc func([]byte)

func (f writerFunc) Write(b []byte) (int, error) { f(b); return len(b), nil }

// A child in its own session survives the kill, as one under sudo does.
func TestKilledCommandWithChild(t *testing.T) {
	tier.Slow(t)
	for prefix, survives := range map[string]bool{"setsid": true, "": false} {
		var d Drainer
		defer d.Close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var child int
		out := writerFunc(func(b []byte) { child, _ = strconv.Atoi(strings.TrimSpace(string(b))); cancel() })
		_, err := Run(ctx, Command{Args: []string{"sh", "-c", prefix + ` sh -c 'echo $$; exec sleep 60' & wait`}, Output: out, Drainer: &d})
		run, abandoned := errors.AsType[*AbandonedError](err)
		if abandoned != survives || child == 0 {
			t.Fatalf("prefix %q: child %d, error %v", prefix, child, err)
		}
		if abandoned {
			if !run.Running(ctx) || unix.Kill(child, unix.SIGKILL) != nil {
				t.Fatal("the child did not survive")
			}
			eventually(t, "the abandoned run has ended", func() bool { return !run.Running(ctx) })
		}
	}
}

func TestThrottleStopsAtThreadLimit(t *testing.T) {
	tier.Slow(t)
	var throttled, unread, other Throttle
	for range maxAbandoned {
		_ = throttled.Record(&AbandonedError{Running: func(context.Context) bool { return true }})
	}
	program := filepath.Join(t.TempDir(), "program")
	if err := os.WriteFile(program, []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	defer hangOpen(t, program)()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, hung := Run(ctx, Command{Args: []string{program}})
	for range maxAbandoned {
		_ = unread.Record(hung)
	}
	var pipe [2]int
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pipe[0])
	var readers sync.WaitGroup
	for range maxBlockedThreads + 10 { // the runtime's count is approximate
		readers.Go(func() { _, _ = unix.Read(pipe[0], make([]byte, 1)) })
	}
	eventually(t, "an urgent run is refused", func() bool { return throttled.Admit(t.Context(), true) != nil })
	if err := other.Admit(t.Context(), false); err != nil {
		t.Errorf("a command without abandoned runs: %v", err)
	}
	if unread.Admit(t.Context(), true) == nil {
		t.Error("a program on a hung mount may block a further thread")
	}
	unix.Close(pipe[1])
	readers.Wait()
	eventually(t, "an urgent run is admitted", func() bool { return throttled.Admit(t.Context(), true) == nil })
}
