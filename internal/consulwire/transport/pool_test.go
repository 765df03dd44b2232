package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/yamux"

	"lictor/internal/consulwire"
	"lictor/internal/rpc"
	"lictor/internal/snapshot"
)

const readRPC, writeRPC = "KVS.Get", "KVS.Apply"

var fakeTarget = rpc.Target{ID: "id-1", Address: "fake:8300"}

// poolFixture is a Pool whose connections are pipes to a fake Consul server. The test answers each RPC itself.
// These tests cannot use synctest, because yamux shares timers between sessions.
type poolFixture struct {
	*Pool
	t        *testing.T
	requests chan *pendingRPC
	dials    atomic.Int64
	serving  sync.WaitGroup
}

// A pendingRPC is a request that the fake server has read.
type pendingRPC struct {
	header header
	args   []byte
	stream *yamux.Stream
	result chan callResult
}

type callResult struct {
	reply []byte
	err   error
}

func newPoolFixture(t *testing.T) *poolFixture {
	f := &poolFixture{t: t, requests: make(chan *pendingRPC, 8)}
	f.Pool = NewPool(func(context.Context, rpc.Target, byte) (net.Conn, error) {
		f.dials.Add(1)
		client, server := net.Pipe()
		f.serving.Go(func() { f.serve(server) })
		return client, nil
	})
	t.Cleanup(func() { f.Stop(); f.serving.Wait() })
	return f
}

func (f *poolFixture) serve(conn net.Conn) {
	defer conn.Close()
	config := yamux.DefaultConfig()
	config.LogOutput = io.Discard
	mux, err := yamux.Server(conn, config)
	if err != nil {
		f.t.Error(err)
		return
	}
	for {
		stream, err := mux.AcceptStream()
		if err != nil {
			return
		}
		r, reader := &pendingRPC{stream: stream}, bufio.NewReader(stream)
		if err = readHeader(reader, &r.header); err == nil {
			r.args, err = consulwire.ReadValue(reader, maxSmallMessage)
		}
		if err != nil {
			f.t.Errorf("failed to read request: %v", err)
			return
		}
		f.requests <- r
	}
}

// begin starts a call and returns once the server has read it. It fails the test if the call ends first.
func (f *poolFixture) begin(ctx context.Context, method string) *pendingRPC {
	f.t.Helper()
	r, err := f.tryBegin(ctx, method)
	if r == nil {
		f.t.Fatalf("%s did not reach the server: %v", method, err)
	}
	return r
}

// tryBegin is like begin, but returns the error of a call that ends first.
func (f *poolFixture) tryBegin(ctx context.Context, method string) (*pendingRPC, error) {
	result := make(chan callResult, 1)
	go func() {
		reply, err := f.Conn(fakeTarget).Call(ctx, method, []byte("\xa4args"))
		result <- callResult{reply, err}
	}()
	select {
	case r := <-f.requests:
		r.result = result
		return r, nil
	case got := <-result:
		return nil, got.err
	}
}

// respond sends a reply header with errText, then the encoded body.
func (f *poolFixture) respond(r *pendingRPC, errText, body string) {
	f.t.Helper()
	h := r.header
	h.Error = errText
	head, err := consulwire.Encode(h)
	if err == nil {
		_, err = r.stream.Write(append(head, body...))
	}
	if err != nil && !errors.Is(err, yamux.ErrSessionShutdown) { // a retired session may close before Write returns
		f.t.Fatalf("failed to send reply: %v", err)
	}
}

// finish answers an RPC and checks that its caller gets that reply.
func (f *poolFixture) finish(r *pendingRPC) {
	f.t.Helper()
	const body = "\xa5reply"
	f.respond(r, "", body)
	if got := <-r.result; got.err != nil || string(got.reply) != body {
		f.t.Fatalf("got %q, %v, want %q", got.reply, got.err, body)
	}
}

// checkNextCall checks that a new call succeeds, and the total number of dials after it.
func (f *poolFixture) checkNextCall(wantDials int64) {
	f.t.Helper()
	f.finish(f.begin(f.t.Context(), readRPC))
	if n := f.dials.Load(); n != wantDials {
		f.t.Errorf("got %d dials, want %d", n, wantDials)
	}
}

func (f *poolFixture) currentSession() *session {
	f.t.Helper()
	s, err := f.acquire(f.t.Context(), fakeTarget, false)
	if err != nil {
		f.t.Fatal(err)
	}
	return s
}

func checkConnError(t *testing.T, err error, wantSent bool) {
	t.Helper()
	if e, ok := errors.AsType[*rpc.ConnError](err); !ok || e.Sent != wantSent || e.Target != fakeTarget {
		t.Fatalf("got %#v, want a ConnError for %v with Sent=%t", err, fakeTarget, wantSent)
	}
}

func TestPoolRoundTripAndServerError(t *testing.T) {
	f := newPoolFixture(t)
	r := f.begin(t.Context(), writeRPC)
	if r.header.ServiceMethod != writeRPC || string(r.args) != "\xa4args" {
		t.Errorf("the server got %+v with arguments %q", r.header, r.args)
	}
	f.finish(r)

	r = f.begin(t.Context(), writeRPC)
	f.respond(r, "Permission denied", "\x80")
	if got := <-r.result; !errors.Is(got.err, consulwire.ServerError("Permission denied")) || got.reply != nil {
		t.Errorf("got %q, %#v, want a ServerError", got.reply, got.err)
	}
	f.checkNextCall(1)
}

// A canceled call counts against the limit until its reply has arrived.
func TestPoolLimitsConcurrentCalls(t *testing.T) {
	f := newPoolFixture(t)
	s := f.currentSession()
	s.calls.Store(maxSessionCalls - 1)
	checkLimited := func(when string) {
		t.Helper()
		if _, err := f.tryBegin(t.Context(), readRPC); rpc.CodeOf(err) != rpc.Limited {
			t.Fatalf("%s: got %v, want code %s", when, err, rpc.Limited)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	last := f.begin(ctx, readRPC)
	checkLimited("at the limit")
	cancel()
	<-last.result
	checkLimited("after a cancellation")

	f.respond(last, "", "\xc0")
	for deadline := time.Now().Add(time.Minute); s.calls.Load() != maxSessionCalls-1; runtime.Gosched() { // no event signals the release
		if time.Now().After(deadline) {
			t.Fatalf("%d calls are counted, want %d", s.calls.Load(), maxSessionCalls-1)
		}
	}
	f.checkNextCall(1)
}

func TestPoolCanceledCallDoesNotAffectNextCall(t *testing.T) {
	f := newPoolFixture(t)
	ctx, cancel := context.WithCancel(t.Context())
	canceled := f.begin(ctx, readRPC)
	cancel()
	if got := <-canceled.result; !errors.Is(got.err, context.Canceled) {
		t.Fatalf("got %v, want %v", got.err, context.Canceled)
	}
	next := f.begin(t.Context(), readRPC)
	f.respond(canceled, "", "\xa4late")
	f.finish(next)
	f.checkNextCall(1)
}

// A hookedConn calls the function in onWrite, if any, before each write.
type hookedConn struct {
	net.Conn
	onWrite *atomic.Pointer[context.CancelFunc]
}

func (c hookedConn) Write(b []byte) (int, error) {
	if hook := c.onWrite.Load(); hook != nil {
		(*hook)()
	}
	return c.Conn.Write(b)
}

// Like Consul, the fake server closes the connection if a stream ends before its first request.
func TestPoolCallCanceledWhileOpeningStreamKeepsConnection(t *testing.T) {
	f := newPoolFixture(t)
	var onWrite atomic.Pointer[context.CancelFunc]
	dial := f.dial
	f.dial = func(ctx context.Context, t rpc.Target, protocol byte) (net.Conn, error) {
		conn, err := dial(ctx, t, protocol)
		return hookedConn{conn, &onWrite}, err
	}
	other := f.begin(t.Context(), writeRPC)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	onWrite.Store(&cancel)
	if _, err := f.Conn(fakeTarget).Call(ctx, writeRPC, []byte("\xa4args")); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want %v", err, context.Canceled)
	}
	select {
	case r := <-f.requests:
		if consulwire.Methods[r.header.ServiceMethod].Write {
			t.Errorf("the server got %s after its cancellation", r.header.ServiceMethod)
		}
		f.respond(r, "", "\x80")
	case got := <-other.result:
		t.Fatalf("another write failed: %v", got.err)
	}
	f.finish(other)
	f.checkNextCall(1)
}

func TestPoolRedialsAfterConnectionEnds(t *testing.T) {
	for name, end := range map[string]func(*poolFixture, *pendingRPC){
		"closed by the server": func(_ *poolFixture, r *pendingRPC) { r.stream.Session().Close() },
		"Disconnect":           func(f *poolFixture, _ *pendingRPC) { f.Disconnect(fakeTarget) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newPoolFixture(t)
			read, write := f.begin(t.Context(), readRPC), f.begin(t.Context(), writeRPC)
			s := f.currentSession()
			end(f, write)
			checkConnError(t, (<-read.result).err, false)
			checkConnError(t, (<-write.result).err, true)
			<-s.ctx.Done() // the pool has dropped the session
			f.checkNextCall(2)
		})
	}
}

func TestPoolFailedConnectLeavesWriteUnsent(t *testing.T) {
	for name, dial := range map[string]DialFunc{
		"dial fails": func(context.Context, rpc.Target, byte) (net.Conn, error) { return nil, errors.New("refused") },
		"server rejects the connection": func(context.Context, rpc.Target, byte) (net.Conn, error) {
			client, server := net.Pipe()
			return client, server.Close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newPoolFixture(t)
			working := f.dial
			f.dial = dial
			_, err := f.tryBegin(t.Context(), writeRPC)
			checkConnError(t, err, false)
			f.dial = working
			f.checkNextCall(1)
		})
	}
}

// Retire waits only for writes: a blocking query would hold the connection open for minutes.
func TestPoolRetireLetsWritesFinish(t *testing.T) {
	f := newPoolFixture(t)
	read, write := f.begin(t.Context(), readRPC), f.begin(t.Context(), writeRPC)
	f.Retire(fakeTarget)
	f.checkNextCall(2)
	f.finish(write)
	checkConnError(t, (<-read.result).err, false)
}

func TestPoolRetireSuspectLetsWritesFinishOnLiveServer(t *testing.T) {
	f := newPoolFixture(t)
	write, s := f.begin(t.Context(), writeRPC), f.currentSession()
	f.RetireSuspect(fakeTarget)
	s.closeIfSilent() // waits for the outcome of a probe
	f.checkNextCall(2)
	f.finish(write)
}

// A lossyConn discards what is written to it once lose is set.
type lossyConn struct {
	net.Conn
	lose *atomic.Bool
}

func (c lossyConn) Write(b []byte) (int, error) {
	if c.lose.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestPoolRetireSuspectFailsWritesOnSilentServer(t *testing.T) {
	f := newPoolFixture(t)
	var lose atomic.Bool
	dial := f.dial
	f.dial = func(ctx context.Context, t rpc.Target, protocol byte) (net.Conn, error) {
		conn, err := dial(ctx, t, protocol)
		return lossyConn{conn, &lose}, err
	}
	write, s := f.begin(t.Context(), writeRPC), f.currentSession()
	lose.Store(true)
	f.RetireSuspect(fakeTarget)
	checkConnError(t, (<-write.result).err, true)
	if cause := context.Cause(s.ctx); !errors.Is(cause, errDisconnected) {
		t.Errorf("the session ended with %v, want %v", cause, errDisconnected)
	}
}

func TestPoolRejectsOversizedReply(t *testing.T) {
	f := newPoolFixture(t)
	for _, method := range []string{writeRPC, readRPC} {
		r := f.begin(t.Context(), method)
		f.respond(r, "", "\xdb\x10\x00\x00\x01") // the header of a string of 256 MiB + 1
		r.stream.Close()
		err := (<-r.result).err
		if !strings.Contains(err.Error(), "exceeds the limit") {
			t.Errorf("%s: got %v, want a size limit error", method, err)
		}
		if method == writeRPC {
			checkConnError(t, err, true)
		} else if _, retried := errors.AsType[*rpc.ConnError](err); retried {
			t.Errorf("the read would be retried on every server: %v", err)
		}
	}
	f.checkNextCall(1)
}

// recordingConn records the bytes written to it, and replies with fixed bytes.
type recordingConn struct {
	net.Conn
	sent  bytes.Buffer
	reply io.Reader
}

func (c *recordingConn) Write(p []byte) (int, error) { return c.sent.Write(p) }
func (c *recordingConn) Read(p []byte) (int, error)  { return c.reply.Read(p) }

func TestRestoreSnapshotSendsOnlyConsulFormat(t *testing.T) {
	for _, c := range []struct {
		name, state string
		refused     bool
	}{
		{"Consul", "\x81\xa9LastIndex\x07", false},
		{"Lictor", "\xaclictor-state\x01\xa0", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var archive bytes.Buffer
			size := int64(len(c.state))
			writeErr := snapshot.Write(&archive, snapshot.Meta{Size: size}, size, strings.NewReader(c.state))
			request, requestErr := consulwire.Encode(snapshotRequest{Datacenter: "dc1", Token: "secret", Op: opRestore})
			reply, replyErr := consulwire.Encode(snapshotReply{})
			if err := errors.Join(writeErr, requestErr, replyErr); err != nil {
				t.Fatal(err)
			}
			pipe, _ := net.Pipe()
			conn := &recordingConn{Conn: pipe, reply: bytes.NewReader(reply)}
			p := NewPool(func(context.Context, rpc.Target, byte) (net.Conn, error) { return conn, nil })
			defer p.Stop()

			err := p.RestoreSnapshot(t.Context(), fakeTarget, rpc.Header{Datacenter: "dc1", Token: "secret"}, bytes.NewReader(archive.Bytes()))
			if c.refused {
				if rpc.CodeOf(err) != rpc.Invalid || conn.sent.Len() != 0 {
					t.Errorf("got %v after sending %d bytes, want code %s and none sent", err, conn.sent.Len(), rpc.Invalid)
				}
			} else if want := append(request, archive.Bytes()...); err != nil || !bytes.Equal(conn.sent.Bytes(), want) {
				t.Errorf("got %v after sending %q, want %q sent", err, conn.sent.Bytes(), want)
			}
		})
	}
}
