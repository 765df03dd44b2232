package raftstore

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// sendSnapshot sends an InstallSnapshot RPC and retains the log that follows the snapshot.
//
// Raft's deadline depends only on the snapshot's size. If a follower misses it, Raft sends a newer snapshot, again and again. So
// the RPC gets its own transport without a deadline, and catchUp.failure decides when to give up.
func (t *transport) sendSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest,
	response *raft.InstallSnapshotResponse, data io.Reader,
) error {
	r := t.node.retainer
	ctx, c := r.followers.begin(id, args)
	r.notify()
	sender := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                &snapshotStream{StreamLayer: t.streams, ctx: ctx, sent: func() { r.followers.sent(c) }, closed: make(chan struct{})},
		ServerAddressProvider: addressProvider{t.node}, Logger: t.node.RaftLog,
	})
	defer sender.Close()
	err := sender.InstallSnapshot(id, target, args, response, data)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("snapshot transfer canceled: %w", context.Cause(ctx))
	}
	r.followers.endTransfer(c, err == nil && response.Success)
	return err
}

// A snapshotStream is the raft.StreamLayer of one outgoing snapshot.
type snapshotStream struct {
	raft.StreamLayer
	ctx    context.Context // closes the connection
	sent   func()
	closed chan struct{}
}

// Dial implements raft.StreamLayer.
func (s *snapshotStream) Dial(address raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	conn, err := s.StreamLayer.Dial(address, dialTimeout)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(s.ctx, func() { conn.Close() })
	return progressConn{conn, s.sent}, nil
}

// Accept blocks until Close.
func (s *snapshotStream) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

// Close leaves the underlying layer open.
func (s *snapshotStream) Close() error {
	close(s.closed)
	return nil
}

// A progressConn calls sent at least once per progressBytes written.
type progressConn struct {
	net.Conn
	sent func()
}

// Write implements net.Conn.
func (c progressConn) Write(p []byte) (total int, err error) {
	for part := range slices.Chunk(p, progressBytes) {
		n, err := c.Conn.Write(part)
		total += n
		if err != nil {
			return total, err
		}
		c.sent()
	}
	return total, nil
}
