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

// What goes ahead of an archive that one agent sends to another:
//
//	+----------------+------------------------+---------------------+
//	| index (8)      | last contact, ns (8)   | leader is known (1) |
//	+----------------+------------------------+---------------------+
//
// Numbers are big-endian.
const SnapshotHeaderSize = 8 + 8 + 1

// SaveSnapshot lets a server make an archive, and writes it to w.
func (r *Router) SaveSnapshot(ctx context.Context, choose func() (rpc.Target, bool), h rpc.Header, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	args, err := rpc.Append(nil, &opts)
	if err != nil {
		return err
	}
	t, ok := choose()
	if !ok {
		return ErrNoServers
	}
	out := &snapshotWriter{to: w, before: before}
	err = r.Pool.Transfer(ctx, t, h, SaveMethod, args, nil, out)
	var broken *rpc.ConnError
	if errors.As(err, &broken) && broken.Sent {
		return rpc.Errorf(rpc.Internal, "the server at %s went away before the archive was complete: %s", t.Address, broken.Err)
	}
	if err != nil {
		return err
	}
	if out.have < SnapshotHeaderSize {
		return fmt.Errorf("the server at %s sent no archive", t.Address)
	}
	return nil
}

// snapshotWriter takes apart what serveSave sends.
type snapshotWriter struct {
	to     io.Writer
	before func(uint64, state.ReadMeta)
	header [SnapshotHeaderSize]byte
	have   int // bytes of header
}

// Write passes on what is behind the header.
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

// RestoreSnapshot sends an archive to the leader, and writes what it tells of it to report. Where the connection breaks under way the
// error says that the outcome is not known.
func (r *Router) RestoreSnapshot(ctx context.Context, choose func() (rpc.Target, bool), h rpc.Header, archive io.Reader, report io.Writer) error {
	t, ok := choose()
	if !ok {
		return ErrNoServers
	}
	return OutcomeUnknown(r.Pool.Transfer(ctx, t, h, RestoreMethod, nil, archive, report), false)
}
