package raftstore

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// Heartbeats arrive on connection goroutines, which outlive the server.
func TestNoHeartbeatAfterStop(t *testing.T) {
	n := open(t, nil)
	answered := 0
	answer := n.trans.untilStop(func(raft.RPC) { answered++ })
	answer(raft.RPC{})
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	refusal := make(chan raft.RPCResponse, 1)
	answer(raft.RPC{RespChan: refusal})
	if r := <-refusal; answered != 1 || !errors.Is(r.Error, raft.ErrRaftShutdown) {
		t.Errorf("%d answered, and then %v", answered, r.Error)
	}
}
