package rpc_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"lictor/internal/rpc"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A fakeHandler implements rpc.Handler with functions.
type fakeHandler struct {
	call     func(ctx context.Context, r *rpc.Request) ([]byte, error)
	stream   func(ctx context.Context, r *rpc.Request, send func([]byte) error) error
	transfer func(ctx context.Context, r *rpc.Request, body io.Reader, reply io.Writer) error
}

func (h fakeHandler) Call(ctx context.Context, r *rpc.Request) ([]byte, error) {
	return h.call(ctx, r)
}

func (h fakeHandler) Stream(ctx context.Context, r *rpc.Request, send func([]byte) error) error {
	return h.stream(ctx, r, send)
}

func (h fakeHandler) Transfer(ctx context.Context, r *rpc.Request, body io.Reader, reply io.Writer) error {
	return h.transfer(ctx, r, body, reply)
}

// A pair is a server and a client pool on an in-memory network.
type pair struct {
	*testing.T
	network *network
	mux     *rpc.Mux
	server  *rpc.Server
	pool    *rpc.Pool
	target  rpc.Target
}

// A setup configures a pair.
type setup struct {
	limits rpc.Limits
	server rpc.ServerConfig
	pool   rpc.PoolConfig
	rate   int
}

// withPair runs test in fake time with a pair whose server uses h.
func withPair(t *testing.T, h fakeHandler, s setup, test func(p *pair)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &pair{T: t, network: newNetwork(), target: rpc.Target{ID: "server", Address: "server:8300"}}
		p.network.rate = s.rate
		s.server.Handler = h
		p.start(s)
		s.pool.Log = slog.New(slog.DiscardHandler)
		s.pool.Dial = func(ctx context.Context, t rpc.Target) (net.Conn, error) { return p.network.dial(ctx, t.Address) }
		p.pool = rpc.NewPool(s.pool)
		defer func() {
			p.pool.Stop()
			p.stop()
		}()
		test(p)
	})
}

func (p *pair) start(s setup) {
	log := slog.New(slog.DiscardHandler)
	p.mux = rpc.NewMux(p.network.listen("server:8300"), "server", log, s.limits)
	s.server.Calls, s.server.Bulk, s.server.Log = p.mux.Protocol(rpc.ProtocolCalls), p.mux.Protocol(rpc.ProtocolBulk), log
	p.server = rpc.NewServer(s.server)
	p.server.Serve()
	p.mux.Serve()
}

func (p *pair) stop() {
	p.server.Stop()
	if err := p.mux.Close(); err != nil {
		p.Error(err)
	}
}

func (p *pair) call(ctx context.Context, method string, args []byte) ([]byte, error) {
	return p.pool.Call(ctx, p.target, rpc.Header{}, method, args)
}

// assertServing checks that an Echo call succeeds.
func (p *pair) assertServing() {
	p.Helper()
	if _, err := p.call(p.Context(), "Echo", []byte("x")); err != nil {
		p.Errorf("Echo call failed: %v", err)
	}
}

// echoHandler returns a handler that echoes the arguments of Echo and passes other methods to other.
func echoHandler(other func(ctx context.Context, r *rpc.Request) ([]byte, error)) fakeHandler {
	return fakeHandler{call: func(ctx context.Context, r *rpc.Request) ([]byte, error) {
		if r.Method == "Echo" {
			return bytes.Clone(r.Args), nil
		}
		return other(ctx, r)
	}}
}

// assertConnError checks that err is a ConnError with the given value of Sent.
func assertConnError(t testing.TB, err error, sent bool) {
	t.Helper()
	var conn *rpc.ConnError
	if !errors.As(err, &conn) || conn.Sent != sent || rpc.CodeOf(err) != rpc.Unreachable {
		t.Errorf("got %#v, want a ConnError with Sent = %v", err, sent)
	}
}

// assertWithin checks that fn returns within limit.
func assertWithin(t testing.TB, limit time.Duration, fn func()) {
	t.Helper()
	start := time.Now()
	fn()
	if took := time.Since(start); took > limit {
		t.Errorf("took %v, want at most %v", took, limit)
	}
}
