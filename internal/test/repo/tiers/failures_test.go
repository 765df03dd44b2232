//go:build linux

package tiers

import (
	"os/exec"
	"path"
	"strings"
	"testing"
)

func TestSummaryOfAHangNamesTheMutexWaiters(t *testing.T) {
	sleeper := "goroutine 7 [sleep (durable), synctest bubble 1]:\nexample.idle()\n\texample/idle.go:1\n\n"
	waiter := "goroutine 8 [sync.RWMutex.RLock, 27 minutes, synctest bubble 1]:\nexample.blocked()\n\texample/blocked.go:1\n\n"
	log := "panic: test timed out after 30m0s\n" + strings.Repeat("\n", 10) + sleeper + strings.Repeat(waiter+sleeper, 100)
	cmd := exec.Command(path.Join(root, ".ci/failures"))
	cmd.Stdin = strings.NewReader(log)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if summary := string(out); strings.Count(summary, "example.blocked()") != 3 || strings.Contains(summary, "example.idle()") {
		t.Errorf("want three waiters and no sleeper, got:\n%s", summary)
	}
}
