package raftstore

import (
	"errors"
	"net"
	"syscall"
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

// A pooled connection that the peer has already reset fails at the write, before any read.
func TestRetryAfterFailedWrite(t *testing.T) {
	for cause, want := range map[error]int{syscall.EPIPE: maxPooledConns + 1, syscall.ECONNRESET: maxPooledConns + 1, syscall.ETIMEDOUT: 1} {
		calls := 0
		err := retryOnClosedConn(func() error {
			calls++
			return &net.OpError{Op: "write", Err: cause}
		})
		if calls != want || !errors.Is(err, cause) {
			t.Errorf("%v: %d calls returned %v, want %d calls", cause, calls, err, want)
		}
	}
}
