package consultransport

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"lictor/internal/consulwire"
	"lictor/internal/consulwire/transport"
	"lictor/internal/rpc"
	"lictor/internal/test/integration/consulrpc"
)

// fixture is a server whose methods Read and Write block until released or canceled.
type fixture struct {
	*consulrpc.Client
	t                          *testing.T
	server                     *transport.Server
	started, canceled, release chan struct{}
}

const maxCalls, maxArgs = 4, 10_000

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, started: make(chan struct{}, maxCalls), canceled: make(chan struct{}, maxCalls), release: make(chan struct{})}
	block := func(ctx context.Context, _ *consulwire.Adapter, _ []byte) (any, error) {
		f.started <- struct{}{}
		select {
		case <-f.release:
			return true, nil
		case <-ctx.Done():
			f.canceled <- struct{}{}
			return nil, ctx.Err()
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	mux := rpc.NewMux(l, "", log, rpc.Limits{Handshake: time.Minute})
	f.server = transport.New(mux, transport.Config{
		Log: log, MaxArgs: maxArgs, MaxPending: maxArgs, MaxCalls: maxCalls,
		RateLimit: func(rpc.Peer, string, bool) error { return nil },
		Observe:   func(context.Context, string, bool, time.Time, error) {},
		Methods: map[string]consulwire.Method{
			"Read":  {Serve: block},
			"Write": {Serve: block, Write: true},
			"Panic": {Serve: func(context.Context, *consulwire.Adapter, []byte) (any, error) { panic("test") }},
			"Echo": {Serve: func(_ context.Context, _ *consulwire.Adapter, args []byte) (reply any, err error) {
				err = consulwire.Decode(args, &reply)
				return reply, err
			}},
		},
	})
	mux.Serve()
	t.Cleanup(func() { f.server.Stop(); mux.Close() })
	f.Client = consulrpc.NewClient(t, consulrpc.Dial(t, l.Addr().String(), 4))
	return f
}

// begin returns once a blocking method is running.
func (f *fixture) begin(method string, args any) <-chan error {
	done := make(chan error, 1)
	go func() { done <- f.CallInto(method, args, new(any)) }()
	<-f.started
	return done
}

func (f *fixture) open() net.Conn {
	stream, err := f.Session.Open()
	if err != nil {
		f.t.Fatal(err)
	}
	return stream
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want %q", err, text)
	}
}

func TestStreamIsReusedAfterErrors(t *testing.T) {
	stream := newFixture(t).open()
	for range 20 { // more than MaxPending in total
		wantError(t, consulrpc.RoundTrip(stream, consulrpc.Request("Panic", nil), nil), "internal error in Panic")
		wantError(t, consulrpc.RoundTrip(stream, consulrpc.Request("No.Such", []int{1}), nil), "can't find method No.Such")
		got, want := "", strings.Repeat("x", 9000)
		if err := consulrpc.RoundTrip(stream, consulrpc.Request("Echo", want), &got); err != nil || got != want {
			t.Fatalf("got %d bytes, %v", len(got), err)
		}
	}
}

func TestBadArgumentsLeaveSessionUsable(t *testing.T) {
	header := strings.TrimSuffix(string(consulrpc.Request("Echo", nil)), "\xc0")
	for _, c := range []struct{ args, want string }{
		{"\xdb\x7f\xff\xff\xff", "exceeds the limit of 10000 bytes"},
		{"\xdd\x7f\xff\xff\xff", "exceeds the limit"},
		{"\xdb\x00\x10\x00\x00" + strings.Repeat("x", 1<<20), "exceeds the limit"}, // larger than yamux's window
		{"\xc1abcde", "not MessagePack"},
		{strings.Repeat("\x91", 100) + "\x00", "nested more than"},
	} {
		f := newFixture(t)
		_, err := f.CallRaw([]byte(header + c.args))
		wantError(t, err, c.want)
		f.MustCall("Echo", 1)
	}
}

func TestClosingCancelsBlockingQuery(t *testing.T) {
	f := newFixture(t)
	stream := f.open()
	stream.Write(consulrpc.Request("Read", nil))
	<-f.started
	stream.Close()
	<-f.canceled
	f.begin("Read", nil)
	f.Session.Close()
	<-f.canceled
}

func TestLimitsPerConnection(t *testing.T) {
	f := newFixture(t)
	for range maxCalls {
		f.begin("Read", strings.Repeat("x", 2400))
	}
	wantError(t, f.CallInto("Echo", 1, nil), "more than 4 concurrent RPCs")
	wantError(t, f.CallInto("Echo", strings.Repeat("x", 2400), nil), "unanswered requests on this connection exceed")
	for range 2 * maxCalls {
		_, _ = f.Session.Open() // fails once the server has closed the session
	}
	consulrpc.Eventually(t, "the session is closed", f.Session.IsClosed)
}

func TestPipeliningClosesConnection(t *testing.T) {
	stream := newFixture(t).open()
	stream.Write(append(consulrpc.Request("Read", nil), consulrpc.Request("Echo", nil)...))
	if reply, _ := io.ReadAll(stream); len(reply) > 0 {
		t.Errorf("got reply %q", reply)
	}
}

func TestDrainFinishesWritesAndRedirectsTheRest(t *testing.T) {
	f := newFixture(t)
	read, write := f.begin("Read", nil), f.begin("Write", nil)
	go func() { f.server.ClosePlaintext(t.Context()) }()
	wantError(t, <-read, "No cluster leader")
	wantError(t, f.CallInto("Write", nil, nil), "No cluster leader")
	close(f.release)
	if err := <-write; err != nil {
		t.Errorf("running write: %v", err)
	}
	consulrpc.Eventually(t, "the session is closed", f.Session.IsClosed)
}

func TestDrainingServerRejectsRPCsOnNewConnections(t *testing.T) {
	f := newFixture(t)
	f.server.Drain(t.Context())
	client := consulrpc.NewClient(t, consulrpc.Dial(t, f.Session.RemoteAddr().String(), 4))
	wantError(t, client.CallInto("Write", nil, nil), "No cluster leader")
}

func TestClosePlaintextClosesTrackedConnections(t *testing.T) {
	f := newFixture(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	consulrpc.Dial(t, l.Addr().String(), 8)
	conn, err := f.server.Track(l).Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	f.server.ClosePlaintext(t.Context())
	_, err = conn.Read(make([]byte, 1))
	wantError(t, err, net.ErrClosed.Error())
}
