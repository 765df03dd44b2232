package raftstore

import (
	"testing"
	"testing/synctest"
	"time"
)

// A transfer voids only the lease of the leader that made it. Any later leader may hold a new one.
func TestLeadershipTransferWaivesFenceForOneTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for term, want := range map[uint64]time.Duration{6: 0, 7: fenceTime, 20: fenceTime} {
			var f fence
			f.release(5)
			if got := f.replicationDelay(term); got != want {
				t.Errorf("after a transfer in term 5, the leader of term %d waits %v, want %v", term, got, want)
			}
		}
	})
}
