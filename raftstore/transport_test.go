package raftstore

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// Heartbeats arrive on connection goroutines, which outlive the server.
func TestNoHeartbeatAfterStop(t *testing.T) {
	n := open(t, nil)
	handled := 0
	handler := n.trans.untilStop(func(raft.RPC) { handled++ })
	handler(raft.RPC{})
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	refusal := make(chan raft.RPCResponse, 1)
	handler(raft.RPC{RespChan: refusal})
	if r := <-refusal; handled != 1 || !errors.Is(r.Error, raft.ErrRaftShutdown) {
		t.Errorf("handled %d heartbeats, then got %v", handled, r.Error)
	}
}
