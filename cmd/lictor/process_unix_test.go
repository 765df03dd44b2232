//go:build unix

package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func TestUserSignalsReachTheCommand(t *testing.T) {
	addr, cl := startAgent(t)
	j := startJob(addr, "lock", "-child-exit-code", "lk", "trap 'echo what it means to me; exit 7' USR1; echo held; while :; do :; done")
	<-j.stdout.Seen
	if err := syscall.Kill(os.Getpid(), syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	if got := j.wait(); got != "2 held\nwhat it means to me\nError running handler: exit status 7\n" {
		t.Error(got)
	}
	expectNoKeysOrSessions(t, cl)
}

// The shell dies of SIGTERM at once. The job in its pipeline ignores SIGTERM, and holds a named pipe open until it ends.
func TestJobDoesNotOutliveItsLostLock(t *testing.T) {
	for _, args := range [][]string{{"lock", "lk"}, {"lock", "-pass-stdin", "lk"}, {"watch", "-singleton", "-type=key", "-key=a"}} {
		t.Run(args[0], func(t *testing.T) {
			t.Parallel()
			addr, cl := startAgent(t)
			fifo := filepath.Join(t.TempDir(), "fifo")
			if err := syscall.Mkfifo(fifo, 0o600); err != nil {
				t.Fatal(err)
			}
			script := fmt.Sprintf(`exec >/dev/null 2>&1; [ -p %[1]q ] || exit 0; (trap '' TERM; exec sleep 60 >%[1]q) | cat`, fifo)
			j := startJob(addr, append(args, script)...)
			defer j.wait()
			j.stdin.Close()
			defer func() { j.signals <- os.Interrupt }()
			running, err := os.Open(fifo) // waits for the job
			if err != nil {
				t.Fatal(err)
			}
			defer running.Close()
			sessions, _, err := cl.Session().List(nil)
			if err != nil || len(sessions) != 1 || os.Remove(fifo) != nil {
				t.Fatal(sessions, err)
			}
			if _, err := cl.Session().Destroy(sessions[0].ID, nil); err != nil {
				t.Fatal(err)
			}
			ended := make(chan struct{})
			go func() { _, _ = io.ReadAll(running); close(ended) }()
			select {
			case <-ended:
			case <-time.After(30 * time.Second):
				t.Error("the job still runs")
			}
		})
	}
}
