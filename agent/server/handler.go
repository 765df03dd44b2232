package server

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"lictor/agent/router"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv/replication"
)

// handler serves RPCs from other agents.
type handler struct {
	server  *Server
	limiter rateLimiter
}

// Call implements rpc.Handler.
func (rh *handler) Call(ctx context.Context, r *rpc.Request) ([]byte, error) {
	remote := rh.server.Router.IsRemote(r.Header)
	if r.Peer.Unauthenticated && !slices.Contains(UnauthenticatedMethods, r.Method) {
		return nil, errNoCertificate
	}
	if r.Method == router.FetchMethod && remote && r.Hops > 0 {
		return rh.server.Federation.Call(ctx, r.Header, r.Method, r.Args, rpc.Traits{Idempotent: true})
	}
	if r.Method == router.FetchMethod {
		if err := rh.rateLimit(r, true); err != nil {
			return nil, err
		}
		return rh.fetch(ctx, r)
	}
	traits, ok := rh.server.Registry.Traits(r.Method)
	if !ok {
		return nil, rpc.Unknown("method", r.Method)
	}
	if traits.ServersOnly && !r.Peer.Server {
		return nil, ErrNotServer
	}
	if !r.Peer.Server || !traits.ServersOnly && !r.Direct { // internal server traffic is not rate limited
		if err := rh.rateLimit(r, traits.Idempotent); err != nil {
			return nil, err
		}
	}
	reply, forwarded, err := rh.server.forwardRemote(ctx, r.Header, r.Method, r.Args, traits)
	if err != nil || forwarded {
		return reply, err
	}
	if r.Direct && !traits.AnyServer { // followers forward to a new leader before its state is current
		if err := rh.server.Raft.AwaitCatchUp(ctx); err != nil {
			return nil, err
		}
	}
	if local := traits.AnyServer || r.Direct; local || rh.server.Raft.IsLeader() {
		if reply, err = rh.execute(ctx, r.Header, r.Method, r.Args); local || !router.IsNoLeader(err) { // leadership may just have been lost
			return reply, err
		}
	}
	err = rh.server.toLeader(ctx, traits, func(ctx context.Context, t rpc.Target) (err error) {
		if t.ID == rh.server.NodeID {
			reply, err = rh.execute(ctx, r.Header, r.Method, r.Args)
			return err
		}
		h := r.Header
		h.Direct = true
		reply, err = rh.server.Router.Pool.Call(ctx, t, h, r.Method, r.Args)
		return err
	})
	return reply, err
}

// fetch runs a query once.
func (rh *handler) fetch(ctx context.Context, r *rpc.Request) ([]byte, error) {
	q := new(view.Request)
	if err := rpc.Decode(r.Args, q); err != nil {
		return nil, fmt.Errorf("decode query: %w", err)
	}
	if err := rh.server.refuseIfStalled(r.Header); err != nil {
		return nil, err
	}
	if rh.server.canRetryElsewhere(r, q) {
		ctx, _ = withFailFast(ctx, true)
	}
	p, err := rh.server.Views.Answer(ctx, r.Header, q)
	if err != nil {
		return nil, err
	}
	return p.MarshalMsg(nil)
}

// UnauthenticatedMethods may be called without a client certificate.
var UnauthenticatedMethods = []string{ca.SignMethod.Name, ca.AutoConfigMethod.Name}

// Errors for callers without the required certificate.
var (
	errNoCertificate = rpc.Errorf(rpc.PermissionDenied, "Permission denied: this RPC requires a client certificate")
	ErrNotServer     = rpc.Errorf(rpc.PermissionDenied, "Permission denied: this RPC requires a server certificate")
)

// execute runs an encoded RPC on this server.
func (rh *handler) execute(ctx context.Context, h rpc.Header, method string, args []byte) (reply []byte, err error) {
	if err := rh.server.awaitNewCluster(ctx, method); err != nil {
		return nil, err
	}
	if err := rh.server.aclBarrier(ctx, method, h.Token); err != nil {
		return nil, err
	}
	err = rh.server.withAuthorizer(ctx, method, h.Token, func(az acl.Authorizer) (err error) {
		reply, err = rh.server.Registry.DispatchEncoded(rh.server.attributed(ctx, az, h), az, method, args)
		return err
	})
	return reply, err
}

// Stream implements rpc.Handler.
func (rh *handler) Stream(ctx context.Context, r *rpc.Request, send func([]byte) error) error {
	if r.Peer.Unauthenticated {
		return errNoCertificate
	}
	if rh.server.Router.IsRemote(r.Header) && (r.Hops > 0 || r.Method != router.FollowMethod) {
		return rh.server.Federation.Stream(ctx, r.Header, r.Method, r.Args, send)
	}
	switch r.Method {
	case router.FollowMethod:
		if err := rh.rateLimit(r, true); err != nil {
			return err
		}
		q := new(view.Request)
		if err := rpc.Decode(r.Args, q); err != nil {
			return fmt.Errorf("decode query: %w", err)
		}
		if err := rh.server.refuseIfStalled(r.Header); err != nil {
			return err
		}
		ctx, failFast := withFailFast(ctx, rh.server.canRetryElsewhere(r, q))
		return rh.server.Views.Stream(ctx, r.Header, q, func(p *view.Response) error {
			failFast.Store(true) // only the initial result may wait for a leader
			return sendResult(p, send)
		})
	case router.LeaderMethod:
		return rh.streamLeader(ctx, send)
	case replication.FollowMethod:
		return rh.streamKV(ctx, r, send)
	}
	return rpc.Unknown("stream", r.Method)
}

// leaderlessTimeout is how long a server without a leader keeps its subscribers before they must try another server.
const leaderlessTimeout = 5 * time.Second

// streamLeader sends the leader ID now and on each change, until this server stalls or leaderlessTimeout passes without a leader.
func (rh *handler) streamLeader(ctx context.Context, send func([]byte) error) error {
	var timeout <-chan time.Time
	for lastID, first := "", true; ; first = false {
		changed := rh.server.Router.Servers.Changed()
		_, id := rh.server.Raft.Leader()
		if rh.server.Raft.Stalled() {
			return cmp.Or(send(nil), state.ErrStalled) // Router.KnowsLeader reads only the message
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
func (rh *handler) Transfer(ctx context.Context, r *rpc.Request, body io.Reader, reply io.Writer) error {
	switch r.Method {
	case router.SaveMethod:
		return rh.serveSave(ctx, r, reply)
	case router.RestoreMethod:
		return rh.server.Restore(ctx, r.Header, body, reply)
	}
	return rpc.Unknown("transfer", r.Method)
}

// serveSave serves router.SaveMethod.
func (rh *handler) serveSave(ctx context.Context, r *rpc.Request, reply io.Writer) error {
	var opts state.ReadOptions
	if err := rpc.Decode(r.Args, &opts); err != nil {
		return err
	}
	if err := rh.server.refuseIfStalled(r.Header); err != nil {
		return err
	}
	var writeErr error
	err := rh.server.Save(ctx, r.Header, opts, reply, func(index uint64, meta state.ReadMeta) {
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

var resultBuffers = sync.Pool{New: func() any { return new([]byte) }}

// sendResult encodes one message of a view stream. Streams are many and mostly idle, so they share their buffers.
func sendResult(p *view.Response, send func([]byte) error) error {
	const maxPooled = 64 << 10
	buffer := resultBuffers.Get().(*[]byte)
	defer resultBuffers.Put(buffer)
	body, err := p.MarshalMsg((*buffer)[:0])
	if err != nil {
		return err
	}
	if cap(body) <= maxPooled {
		*buffer = body
	}
	return send(body)
}
