package server

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"lictor/agent/router"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// handler turns the RPCs of other agents into requests for the chain, and counts them when they end.
type handler struct{ server *Server }

func incoming(in *rpc.Request, k kind, traits *rpc.Traits) *request {
	return &request{Header: in.Header, kind: k, traits: traits, peer: &in.Peer, call: in, encoded: in.Args}
}

// Call implements rpc.Handler.
func (rh *handler) Call(ctx context.Context, in *rpc.Request) (reply []byte, err error) {
	s := rh.server
	start := s.count.start()
	r := incoming(in, kindMethod, &unknownTraits)
	if in.Method == fetchTraits.Name {
		r.kind, r.traits = kindQuery, &fetchTraits
	} else if e, err := s.Registry.Find(in.Method); err == nil {
		r.endpoint, r.traits, r.types = e, &e.Traits, e.Types
	}
	err = s.receive(ctx, r)
	switch {
	case err != nil:
	case r.kind == kindQuery:
		reply, err = rh.fetch(ctx, in, r.query)
	case r.endpoint == nil:
		err = rpc.Unknown("method", in.Method)
	default:
		reply, err = s.route(ctx, r)
	}
	r.countCall(s.Meter, len(in.Args)+len(reply))
	s.count.finished(ctx, err)
	s.count.observeCall(r.traits, "net/rpc", start, err)
	return reply, err
}

// decodeQuery returns q if describe has already decoded the query.
func decodeQuery(in *rpc.Request, q *view.Request) (*view.Request, error) {
	if q != nil {
		return q, nil
	}
	q = new(view.Request)
	if err := rpc.Decode(in.Args, q); err != nil {
		return nil, fmt.Errorf("decode query: %w", err)
	}
	return q, nil
}

// fetch runs a query once.
func (rh *handler) fetch(ctx context.Context, in *rpc.Request, q *view.Request) ([]byte, error) {
	if rh.server.Router.IsRemote(in.Header) && in.Hops > 0 {
		return rh.server.Federation.Call(ctx, in.Header, in.Method, in.Args, fetchTraits)
	}
	q, err := decodeQuery(in, q)
	if err != nil {
		return nil, err
	}
	q.Call = in
	p, err := rh.server.Views.Answer(ctx, in.Header, q)
	if err != nil {
		return nil, err
	}
	in.Reply = rpc.BufferFor(p)
	return p.MarshalMsg(in.Reply.Space())
}

// findStream returns the request and the function that serves it. As a separate function it keeps the request off the stack, which lets
// the stack of a waiting stream shrink to 8 KiB.
func (rh *handler) findStream(in *rpc.Request) (r *request, serve func(context.Context, *rpc.Request, func([]byte) error) error) {
	r = incoming(in, kindStream, &unknownTraits)
	serve = func(context.Context, *rpc.Request, func([]byte) error) error { return rpc.Unknown("stream", in.Method) }
	switch in.Method {
	case followTraits.Name:
		r.kind, r.traits, serve = kindQuery, &followTraits, rh.streamQuery
	case leaderTraits.Name:
		r.traits, serve = &leaderTraits, rh.streamLeader
	case followKVTraits.Name:
		r.traits, serve = &followKVTraits, rh.streamKV
	}
	return r, serve
}

// Stream implements rpc.Handler.
func (rh *handler) Stream(ctx context.Context, in *rpc.Request, send func([]byte) error) error {
	s := rh.server
	r, serve := rh.findStream(in)
	err := s.receive(ctx, r)
	if t := r.startTrace(ctx, s.Meter); t != nil {
		defer t.End()
		t.Block()
		send = countingSend(t, send)
	}
	switch {
	case err != nil:
	case s.Router.IsRemote(in.Header) && (in.Hops > 0 || r.kind != kindQuery):
		err = s.Federation.Stream(ctx, in.Header, in.Method, in.Args, send)
	case r.kind == kindQuery:
		err = serve(ctx, in, send)
	default:
		err = s.runStream(ctx, r, send, func(send func([]byte) error) error { return serve(ctx, in, send) })
	}
	s.count.finished(ctx, err)
	return err
}

// streamQuery sends the result of a query now and after each change.
func (rh *handler) streamQuery(ctx context.Context, in *rpc.Request, send func([]byte) error) error {
	q, err := decodeQuery(in, nil)
	if err != nil {
		return err
	}
	return rh.server.Views.Stream(ctx, in.Header, q, func(p *view.Response) error { return sendResult(p, send) })
}

// leaderlessTimeout is how long a server without a leader keeps its subscribers before they must try another server.
const leaderlessTimeout = 5 * time.Second

// streamLeader sends the leader ID now and on each change, until this server stalls or leaderlessTimeout passes without a leader.
func (rh *handler) streamLeader(ctx context.Context, _ *rpc.Request, send func([]byte) error) error {
	var timeout <-chan time.Time
	for lastID, first := "", true; ; first = false {
		changed := rh.server.Router.Servers.Changed()
		_, id := rh.server.Raft.Leader()
		if err := rh.server.replica.watchable(); err != nil {
			return cmp.Or(send(nil), err) // Router.KnowsLeader reads only the message
		}
		if first || id != lastID {
			if err := send([]byte(id)); err != nil {
				return err
			}
			lastID = id
		}
		if id != "" {
			timeout = nil
		} else if timeout == nil {
			timeout = time.After(leaderlessTimeout)
		}
		select {
		case <-changed:
		case <-timeout:
			return state.ErrNoLeader
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Transfer implements rpc.Handler.
func (rh *handler) Transfer(ctx context.Context, in *rpc.Request, body io.Reader, reply io.Writer) error {
	s := rh.server
	r := incoming(in, kindTransfer, &unknownTraits)
	serve := func() error { return rpc.Unknown("transfer", in.Method) }
	switch in.Method {
	case saveTraits.Name:
		r.traits, serve = &saveTraits, func() error { return rh.serveSave(ctx, r, reply) }
	case restoreTraits.Name:
		r.traits, serve = &restoreTraits, func() error { return s.restore(ctx, r, body, reply) }
	}
	err := s.receive(ctx, r)
	if t := r.startTrace(ctx, s.Meter); t != nil {
		defer t.End()
		body, reply = io.TeeReader(body, t), io.MultiWriter(reply, t)
	}
	if err == nil {
		err = serve()
	}
	s.count.finished(ctx, err)
	return err
}

// serveSave serves router.SaveMethod.
func (rh *handler) serveSave(ctx context.Context, r *request, reply io.Writer) error {
	var opts state.ReadOptions
	if err := rpc.Decode(r.encoded, &opts); err != nil {
		return err
	}
	var writeErr error
	err := rh.server.save(ctx, r, opts, reply, func(index uint64, meta state.ReadMeta) {
		var b [router.SnapshotHeaderSize]byte
		binary.BigEndian.PutUint64(b[:], index)
		binary.BigEndian.PutUint64(b[8:], uint64(meta.LastContact))
		if meta.KnownLeader {
			b[16] = 1
		}
		_, writeErr = reply.Write(b[:])
	})
	if err == nil {
		err = writeErr
	}
	return err
}

// sendResult encodes one message of a view stream. Streams are many and mostly idle, so they share their buffers.
func sendResult(p *view.Response, send func([]byte) error) error {
	buffer := rpc.BufferFor(p)
	defer buffer.Release()
	body, err := p.MarshalMsg(buffer.Space())
	if err != nil {
		return err
	}
	return send(body)
}
