package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"lictor/internal/consulwire"
	"lictor/internal/rpc"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// SaveSnapshot writes a Consul server's snapshot to w, after calling before. h must name the datacenter.
func (p *Pool) SaveSnapshot(ctx context.Context, t rpc.Target, h rpc.Header, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	request := snapshotRequest{Datacenter: h.Datacenter, Token: h.Token, AllowStale: opts.Consistency == state.Stale, Op: opSave}
	return p.transfer(ctx, t, request, bytes.NewReader(nil), func(reply snapshotReply, archive io.Reader) error {
		before(reply.Index, state.ReadMeta{KnownLeader: reply.KnownLeader, LastContact: reply.LastContact})
		// The archive ends with the connection, so only its checksums show that it is complete.
		_, err := snapshot.Read(io.TeeReader(archive, w), func(io.Reader) error { return nil })
		return err
	})
}

// RestoreSnapshot restores a snapshot through a Consul server. h must name the datacenter.
func (p *Pool) RestoreSnapshot(ctx context.Context, t rpc.Target, h rpc.Header, archive io.Reader) error {
	request := snapshotRequest{Datacenter: h.Datacenter, Token: h.Token, Op: opRestore}
	return p.transfer(ctx, t, request, archive, func(snapshotReply, io.Reader) error { return nil })
}

// transfer sends a request and its archive, and passes a successful reply to receive.
func (p *Pool) transfer(ctx context.Context, t rpc.Target, request snapshotRequest, archive io.Reader, receive func(snapshotReply, io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	head, err := consulwire.Encode(request)
	if err != nil {
		return err
	}
	conn, release, err := dialOnce(ctx, p.dial, t, rpc.ProtocolConsulSnapshot)
	if err != nil {
		return err
	}
	defer release()
	if request.Op == opRestore { // after dialing, so that another server can be tried with the unread archive
		if archive, err = requireConsulFormat(archive); err != nil {
			return err
		}
	}
	_, sendErr := io.Copy(idleConn{conn}, io.MultiReader(bytes.NewReader(head), archive))
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		sendErr = errors.Join(sendErr, half.CloseWrite())
	}
	reader := bufio.NewReader(idleConn{conn})
	var reply snapshotReply
	if err := readHeader(reader, &reply); err != nil { // a server that refuses the request replies without reading the archive
		return &rpc.ConnError{Target: t, Sent: true, Err: errors.Join(sendErr, err)}
	}
	if reply.Error != "" {
		return consulwire.ServerError(reply.Error)
	}
	if err := receive(reply, reader); err != nil {
		return &rpc.ConnError{Target: t, Sent: true, Err: err}
	}
	return nil
}

// requireConsulFormat returns the whole archive if its state is Consul's. A Lictor snapshot would crash the server.
func requireConsulFormat(archive io.Reader) (io.Reader, error) {
	const maxHead = 1 << 20
	var head bytes.Buffer
	errConsulFormat := errors.New("Consul snapshot")
	_, err := snapshot.Read(io.TeeReader(io.LimitReader(archive, maxHead), &head), func(content io.Reader) error {
		if start, _ := bufio.NewReader(content).Peek(16); consulsnap.HasHeader(start) {
			return errConsulFormat
		}
		return rpc.Errorf(rpc.Invalid, "Consul servers cannot restore a Lictor snapshot: save one with -format=consul")
	})
	if !errors.Is(err, errConsulFormat) {
		return nil, fmt.Errorf("nothing was restored: %w", err)
	}
	return io.MultiReader(&head, archive), nil
}
