package router

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// SnapshotHeaderSize is the size of the header that precedes a snapshot sent between agents:
//
//	+----------------+------------------------+---------------------+
//	| index (8)      | last contact, ns (8)   | leader is known (1) |
//	+----------------+------------------------+---------------------+
//
// Numbers are big-endian.
const SnapshotHeaderSize = 8 + 8 + 1

// SaveSnapshot requests a snapshot from a server and writes it to w.
func (r *Router) SaveSnapshot(ctx context.Context, choose func() (rpc.Target, bool), h rpc.Header, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	t, ok := choose()
	if !ok {
		return ErrNoServers
	}
	err := r.Pool.saveSnapshot(ctx, t, h, opts, w, before)
	var connErr *rpc.ConnError
	if errors.As(err, &connErr) && connErr.Sent {
		return rpc.Errorf(rpc.Internal, "lost connection to server %s before the snapshot was complete: %s", t.Address, connErr.Err)
	}
	return err
}

func (p *Pool) saveFromLictor(ctx context.Context, t rpc.Target, h rpc.Header, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	args, err := rpc.Append(nil, &opts)
	if err != nil {
		return err
	}
	out := &snapshotWriter{to: w, before: before}
	if err := p.lictor.Transfer(ctx, t, h, SaveMethod, args, nil, out); err != nil {
		return err
	}
	if out.have < SnapshotHeaderSize {
		return fmt.Errorf("server %s sent no snapshot", t.Address)
	}
	return nil
}

// snapshotWriter splits a SaveMethod response into header and snapshot.
type snapshotWriter struct {
	to     io.Writer
	before func(uint64, state.ReadMeta)
	header [SnapshotHeaderSize]byte
	have   int // header bytes received
}

// Write forwards the bytes after the header.
func (a *snapshotWriter) Write(p []byte) (int, error) {
	n := 0
	if a.have < SnapshotHeaderSize {
		n = copy(a.header[a.have:], p)
		if a.have += n; a.have < SnapshotHeaderSize {
			return n, nil
		}
		a.before(binary.BigEndian.Uint64(a.header[:]), state.ReadMeta{
			LastContact: time.Duration(binary.BigEndian.Uint64(a.header[8:])), KnownLeader: a.header[16] == 1})
	}
	m, err := a.to.Write(p[n:])
	return n + m, err
}

// RestoreSnapshot sends a snapshot to the leader and writes the response to report. If the connection breaks, the outcome is
// unknown.
func (r *Router) RestoreSnapshot(ctx context.Context, choose func() (rpc.Target, bool), h rpc.Header, snapshot io.Reader, report io.Writer) error {
	t, ok := choose()
	if !ok {
		return ErrNoServers
	}
	return OutcomeUnknown(r.Pool.restoreSnapshot(ctx, t, h, snapshot, report), false)
}
