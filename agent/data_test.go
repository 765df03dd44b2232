package agent

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// LockDir waits for a killed agent that has not released the lock yet.
func TestLockWaitsForKilledAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		unlockFirst, err := LockDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(lockTimeout/2, func() { unlockFirst() })
		unlock, err := LockDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer unlock()
		if _, err := LockDir(dir); err == nil || !strings.Contains(err.Error(), "is in use by another agent") {
			t.Errorf("second lock: %v", err)
		}
	})
}
