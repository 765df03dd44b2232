package raftstore

import (
	"context"
	"testing"
	"time"
)

// AppendEntries and votes usually have no delay. They must not fail at random while the node stops.
func TestSleepWithoutDelaySucceedsDuringShutdown(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	n := &Node{ctx: ctx}
	for range 100 {
		if !n.sleep(0) || !n.sleep(-time.Second) {
			t.Fatal("the shutdown interrupted a sleep without a delay")
		}
	}
	if n.sleep(time.Hour) {
		t.Error("the shutdown did not interrupt a sleep")
	}
}
