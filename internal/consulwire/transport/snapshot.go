package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"lictor/internal/consulwire"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/top"
)

// Snapshots saves and restores snapshots, with authorization and forwarding.
type Snapshots interface {
	// Save calls before ahead of the first write to w.
	Save(ctx context.Context, h rpc.Header, opts state.ReadOptions, w io.Writer, before func(index uint64, meta state.ReadMeta)) error
	Restore(ctx context.Context, h rpc.Header, archive io.Reader, report io.Writer) error
}

const (
	opSave = iota
	opRestore
)

type snapshotRequest struct {
	Datacenter string
	Token      string
	AllowStale bool
	Op         int
}

func (r *snapshotRequest) header() rpc.Header {
	return rpc.Header{Token: r.Token, Datacenter: r.Datacenter}
}

type snapshotReply struct {
	Error       string
	Index       uint64
	KnownLeader bool
	LastContact time.Duration
}

// A snapshotTransfer is one save or restore. The archive follows the request or the reply, and ends with the connection.
type snapshotTransfer struct {
	*connection
	replied bool
	trace   *top.Trace
}

func (c *connection) serveSnapshot() {
	t, start := &snapshotTransfer{connection: c}, time.Now()
	c.conn.SetReadDeadline(start.Add(c.Handshake))
	reader := bufio.NewReader(c.conn)
	var request snapshotRequest
	if err := readHeader(reader, &request); err != nil {
		_ = t.reply(snapshotReply{Error: "failed to read snapshot request: " + err.Error()})
		return
	}
	t.trace = c.Meter.Start(c.ctx, c.peer.Address, c.peer.Address)
	defer t.trace.End()
	err := c.beginCall()
	if err == nil {
		defer c.endCall()
		err = t.run(&request, io.TeeReader(io.MultiReader(io.LimitReader(reader, int64(reader.Buffered())), idleConn{c.conn}), t.trace))
	}
	write := request.Op != opSave
	t.trace.Describe("Snapshot", request.Token, write, top.Subject{}) // unless the server has named the operation
	c.Observe(c.ctx, "Snapshot", write, start, err)
	switch {
	case err == nil:
	case t.replied: // the client detects a truncated archive by its checksums
		c.Log.Warn("failed to send snapshot reply to Consul agent", "to", c.peer.Address, "error", err)
	case t.reply(snapshotReply{Error: errorText(err, write)}) == nil && write:
		// The client reads the reply only after it has sent the whole archive.
		c.conn.SetReadDeadline(time.Now().Add(messageTimeout))
		_, _ = io.Copy(io.Discard, c.conn)
	}
}

func (t *snapshotTransfer) run(r *snapshotRequest, archive io.Reader) (err error) {
	defer t.recoverPanic("Snapshot", &err)
	switch r.Op {
	case opSave:
		opts := state.ReadOptions{Consistency: state.Consistent}
		if r.AllowStale {
			opts.Consistency = state.Stale
		}
		var replyErr error
		err := t.Snapshots.Save(t.trace, r.header(), opts, io.MultiWriter(idleConn{t.conn}, t.trace), func(index uint64, meta state.ReadMeta) {
			replyErr = t.reply(snapshotReply{Index: index, KnownLeader: meta.KnownLeader, LastContact: meta.LastContact})
		})
		return errors.Join(err, replyErr)
	case opRestore:
		if err := t.Snapshots.Restore(t.trace, r.header(), archive, io.Discard); err != nil { // the leader logs the import report
			return err
		}
		return t.reply(snapshotReply{})
	}
	return fmt.Errorf("unknown snapshot operation %d", r.Op)
}

func (t *snapshotTransfer) reply(r snapshotReply) error {
	t.replied = true
	data, err := consulwire.Encode(r)
	if err == nil {
		_, err = idleConn{t.conn}.Write(data)
	}
	return err
}

// idleConn fails a transfer that makes no progress for messageTimeout.
type idleConn struct{ conn net.Conn }

func (c idleConn) Read(p []byte) (int, error) {
	c.conn.SetReadDeadline(time.Now().Add(messageTimeout))
	return c.conn.Read(p)
}

func (c idleConn) Write(p []byte) (int, error) {
	c.conn.SetWriteDeadline(time.Now().Add(messageTimeout))
	return c.conn.Write(p)
}
