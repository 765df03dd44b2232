package rpc_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/rpc"
)

// startWait starts a Wait call and returns a channel for its error.
func (p *pair) startWait(ctx context.Context) <-chan error {
	p.Helper()
	ended := make(chan error, 1)
	go func() {
		_, err := p.call(ctx, "Wait", nil)
		ended <- err
	}()
	synctest.Wait()
	return ended
}

// withBlockingHandler is withPair with a handler that blocks until its context ends and then sends the context's error to ended.
func withBlockingHandler(t *testing.T, s setup, test func(p *pair, ended chan error)) {
	t.Helper()
	var h fakeHandler
	var ended chan error
	h = echoHandler(func(ctx context.Context, _ *rpc.Request) ([]byte, error) {
		<-ctx.Done()
		ended <- ctx.Err()
		return nil, ctx.Err()
	})
	withPair(t, h, s, func(p *pair) {
		ended = make(chan error, 100)
		test(p, ended)
	})
}

func TestBrokenConnection(t *testing.T) {
	withBlockingHandler(t, setup{}, func(p *pair, ended chan error) {
		for range 3 {
			caller := p.startWait(p.Context())
			assertWithin(p, 0, func() {
				p.network.closeAll()
				assertConnError(p, <-caller, true)
				if err := <-ended; !errors.Is(err, context.Canceled) {
					p.Errorf("handler error = %v", err)
				}
				p.assertServing()
			})
		}
	})
}

// Both sides detect a silent partition.
func TestKeepaliveDetectsPartition(t *testing.T) {
	withBlockingHandler(t, setup{}, func(p *pair, ended chan error) {
		caller := p.startWait(p.Context())
		time.Sleep(time.Hour) // Pings keep the connection open.
		p.network.partition()
		assertWithin(p, 8*time.Second, func() {
			assertConnError(p, <-caller, true)
			<-ended
		})
		p.assertServing()

		time.Sleep(time.Minute) // No call is in flight.
		p.network.partition()
		assertWithin(p, 6*time.Second, func() {
			_, err := p.call(p.Context(), "Echo", nil)
			assertConnError(p, err, true)
		})
		p.assertServing()
	})
}

// Ping succeeds while calls are blocked, and waits until its context ends if the peer is unreachable.
func TestPing(t *testing.T) {
	withBlockingHandler(t, setup{pool: rpc.PoolConfig{Idle: time.Hour}}, func(p *pair, _ chan error) {
		for range 3 { // first a new connection, then the existing one
			assertWithin(p, 0, func() {
				if err := p.pool.Ping(p.Context(), p.target); err != nil {
					p.Error(err)
				}
			})
		}
		caller := p.startWait(p.Context())
		p.network.partition()
		var pings sync.WaitGroup
		for range 3 {
			pings.Go(func() {
				ctx, cancel := context.WithTimeout(p.Context(), time.Second)
				defer cancel()
				if err := p.pool.Ping(ctx, p.target); !errors.Is(err, context.DeadlineExceeded) {
					p.Errorf("ping during a partition: %v", err)
				}
			})
		}
		pings.Wait()
		pings.Go(func() {
			if err := p.pool.Ping(p.Context(), p.target); err != nil {
				p.Errorf("ping after reconnecting: %v", err)
			}
		})
		synctest.Wait()
		p.pool.Disconnect(p.target)
		assertConnError(p, <-caller, true)
		pings.Wait()
		assertConnError(p, p.pool.Ping(p.Context(), rpc.Target{Address: "unknown:1"}), false)
	})
}

// A server closes the connection of an unreachable client even if it has no calls.
func TestUnreachableClientIsDropped(t *testing.T) {
	withPair(t, echoHandler(nil), setup{pool: rpc.PoolConfig{Idle: time.Hour}, limits: rpc.Limits{MaxConnsPerClient: 1}}, func(p *pair) {
		p.assertServing()
		p.network.partition()
		p.pool.Disconnect(p.target)
		_, err := p.call(p.Context(), "Echo", nil)
		assertConnError(p, err, false) // The first connection still counts toward the limit.
		time.Sleep(time.Minute)
		p.assertServing()
	})
}

func TestIdleConnectionIsClosed(t *testing.T) {
	withPair(t, echoHandler(nil), setup{limits: rpc.Limits{MaxConnsPerClient: 1}}, func(p *pair) {
		for i := range 20 {
			p.assertServing()
			time.Sleep(110 * time.Second)
			if p.network.dials != 1 {
				p.Fatalf("call %d needed connection %d", i, p.network.dials)
			}
		}
		time.Sleep(15 * time.Second)
		if n := p.network.open(); n != 0 {
			p.Errorf("%d connections are open", n)
		}
		p.assertServing()
		if p.network.dials != 2 {
			p.Errorf("%d dials", p.network.dials)
		}
	})
}

func TestPoolDisconnect(t *testing.T) {
	withBlockingHandler(t, setup{}, func(p *pair, _ chan error) {
		caller := p.startWait(p.Context())
		p.pool.Disconnect(p.target)
		assertConnError(p, <-caller, true)
		p.assertServing()
		p.pool.Disconnect(rpc.Target{Address: "unknown:1"})
	})
}

func TestServerStops(t *testing.T) {
	withPair(t, fakeHandler{call: func(ctx context.Context, r *rpc.Request) ([]byte, error) {
		<-ctx.Done()
		switch r.Method {
		case "Finish": // The handler responds despite the cancellation.
			time.Sleep(time.Second)
			return make([]byte, 1<<20), nil
		case "Fail":
			return nil, &rpc.Error{Code: rpc.NotFound, Text: "gone"}
		case "NotExecuted":
			return nil, rpc.NotExecuted(ctx.Err())
		default:
			return nil, ctx.Err()
		}
	}}, setup{}, func(p *pair) {
		type result struct {
			reply []byte
			err   error
		}
		var mu sync.Mutex // guards results
		results := map[string]result{}
		var running sync.WaitGroup
		for _, method := range []string{"Finish", "Fail", "Abort", "NotExecuted"} {
			running.Go(func() {
				reply, err := p.call(p.Context(), method, nil)
				mu.Lock()
				defer mu.Unlock()
				results[method] = result{reply, err}
			})
			synctest.Wait()
		}
		running.Go(p.stop)
		time.Sleep(time.Millisecond)
		_, err := p.call(p.Context(), "Echo", nil)
		assertConnError(p, err, false) // refused
		running.Wait()
		if r := results["Finish"]; r.err != nil || len(r.reply) != 1<<20 {
			p.Errorf("completed call: %d bytes, %v", len(r.reply), r.err)
		}
		if err := results["Fail"].err; rpc.CodeOf(err) != rpc.NotFound {
			p.Errorf("failed call: %v", err)
		}
		assertConnError(p, results["Abort"].err, true)
		assertConnError(p, results["NotExecuted"].err, false)
		_, err = p.call(p.Context(), "Echo", nil)
		assertConnError(p, err, false)
		p.start(setup{server: rpc.ServerConfig{Handler: echoHandler(nil)}})
		time.Sleep(100 * time.Millisecond)
		p.assertServing()
	})
}

// slowHandler responds after one second. Its streams send nothing.
var slowHandler = fakeHandler{call: func(ctx context.Context, r *rpc.Request) ([]byte, error) {
	select {
	case <-time.After(time.Second):
		return r.Args, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}, stream: func(ctx context.Context, _ *rpc.Request, _ func([]byte) error) error {
	<-ctx.Done()
	return ctx.Err()
}}

// A retired connection completes its calls in flight and takes no new ones.
func TestRetire(t *testing.T) {
	withPair(t, slowHandler, setup{}, func(p *pair) {
		p.pool.Retire(p.target) // no connection yet
		s := p.stream(p.Context(), "Subscribe", nil)
		first := p.startWait(p.Context())
		p.pool.Retire(p.target)
		p.pool.Retire(p.target)
		_, err := s.Next(p.Context())
		assertConnError(p, err, true)
		second := p.startWait(p.Context())
		if p.network.dials != 2 {
			p.Errorf("%d dials", p.network.dials)
		}
		if err := errors.Join(<-first, <-second); err != nil {
			p.Error(err)
		}
		time.Sleep(5 * time.Second)
		if n := p.network.open(); n != 1 {
			p.Errorf("%d connections are open", n)
		}
		for _, end := range []func(){func() { p.pool.Disconnect(p.target) }, p.pool.Stop} {
			caller := p.startWait(p.Context())
			p.pool.Retire(p.target)
			assertWithin(p, 0, func() {
				end()
				assertConnError(p, <-caller, true)
			})
		}
	})
}

func TestDisconnectUnresponsive(t *testing.T) {
	withBlockingHandler(t, setup{}, func(p *pair, _ chan error) {
		onRetired := p.startWait(p.Context())
		p.pool.Retire(p.target)
		onActive := p.startWait(p.Context())
		p.network.partition()
		p.pool.DisconnectUnresponsive(p.target)
		assertWithin(p, 0, func() { assertConnError(p, <-onActive, true) })
		assertWithin(p, rpc.SuspectTimeout, func() { assertConnError(p, <-onRetired, true) })
	})
}

// A draining server completes its calls in flight and refuses new ones.
func TestDrain(t *testing.T) {
	withPair(t, slowHandler, setup{}, func(p *pair) {
		s, err := p.pool.Stream(p.Context(), p.target, rpc.Header{}, "Subscribe", nil)
		if err != nil {
			p.Fatal(err)
		}
		defer s.Close()
		results := make(chan error, 2)
		for range cap(results) {
			go func() { _, err := p.call(p.Context(), "Slow", nil); results <- err }()
		}
		synctest.Wait()
		drained := make(chan time.Duration, 1)
		begin := time.Now()
		go func() { p.server.Drain(p.Context()); drained <- time.Since(begin) }()
		synctest.Wait()
		_, err = p.call(p.Context(), "Refused", nil)
		assertConnError(p, err, false)
		if took := <-drained; took != time.Second {
			p.Errorf("took %s, want 1s", took)
		}
		for range cap(results) {
			if err := <-results; err != nil {
				p.Error(err)
			}
		}
	})
	withBlockingHandler(t, setup{}, func(p *pair, _ chan error) {
		caller := p.startWait(p.Context())
		ctx, cancel := context.WithTimeout(p.Context(), time.Second)
		defer cancel()
		p.server.Drain(ctx)
		p.server.Stop()
		assertConnError(p, <-caller, true)
	})
}

// RetireAll replaces connections: calls in flight complete and streams end.
func TestRetireAll(t *testing.T) {
	withPair(t, slowHandler, setup{}, func(p *pair) {
		s := p.stream(p.Context(), "Subscribe", nil)
		caller := p.startWait(p.Context())
		p.pool.RetireAll()
		_, err := s.Next(p.Context())
		assertConnError(p, err, true)
		next := p.startWait(p.Context())
		if err := errors.Join(<-caller, <-next); err != nil {
			p.Error(err)
		}
		if p.network.dials != 2 {
			p.Errorf("%d dials", p.network.dials)
		}
	})
}

// Matching peers are disconnected once their calls are complete or the context ends.
func TestServerDisconnect(t *testing.T) {
	withPair(t, slowHandler, setup{}, func(p *pair) {
		p.server.Disconnect(p.Context(), func(peer rpc.Peer) bool { return peer.Encrypted }) // matches no peer
		s := p.stream(p.Context(), "Subscribe", nil)
		caller := p.startWait(p.Context())
		begin := time.Now()
		p.server.Disconnect(p.Context(), func(peer rpc.Peer) bool { return !peer.Encrypted })
		if took := time.Since(begin); took != time.Second {
			p.Errorf("took %s, want 1s", took)
		}
		if err := <-caller; err != nil {
			p.Error(err)
		}
		_, err := s.Next(p.Context())
		assertConnError(p, err, true)
		p.assertServing()
		if p.network.dials != 2 {
			p.Errorf("%d dials", p.network.dials)
		}
	})
	withBlockingHandler(t, setup{}, func(p *pair, _ chan error) {
		caller := p.startWait(p.Context())
		ctx, cancel := context.WithTimeout(p.Context(), time.Second)
		defer cancel()
		p.server.Disconnect(ctx, func(rpc.Peer) bool { return true })
		assertConnError(p, <-caller, true)
	})
}

// goroutines counts goroutines with the world stopped, because runtime.NumGoroutine sometimes includes exited ones.
func goroutines(t *testing.T) int {
	n, ok := runtime.GoroutineProfile(make([]runtime.StackRecord, 20_000))
	if !ok {
		t.Fatalf("too many goroutines to count: %d", n)
	}
	return n
}

// Thousands of blocked calls do not leave thousands of idle workers.
func TestIdleWorkersAreBounded(t *testing.T) {
	withBlockingHandler(t, setup{}, func(p *pair, ended chan error) {
		p.assertServing()
		synctest.Wait()
		before := goroutines(t)
		for range 3 {
			ctx, cancel := context.WithCancel(p.Context())
			var running sync.WaitGroup
			for range 3000 {
				running.Go(func() { _, _ = p.call(ctx, "Wait", nil) })
			}
			synctest.Wait()
			cancel()
			for range 3000 {
				<-ended
			}
			running.Wait()
			synctest.Wait()
			if more := goroutines(t) - before; more > 64 {
				p.Errorf("%d goroutines more than before", more)
			}
			p.assertServing()
		}
	})
}

func TestPoolStops(t *testing.T) {
	withBlockingHandler(t, setup{}, func(p *pair, ended chan error) {
		caller := p.startWait(p.Context())
		p.pool.Stop()
		assertConnError(p, <-caller, true)
		<-ended
		_, err := p.call(p.Context(), "Echo", nil)
		assertConnError(p, err, false)
		assertConnError(p, p.pool.Transfer(p.Context(), p.target, rpc.Header{}, "Echo", nil, nil, nil), false)
	})
}

// Concurrent callers share one dial, and a dial error is cached only briefly.
func TestDialIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dials := 0
		pool := rpc.NewPool(rpc.PoolConfig{Dial: func(ctx context.Context, _ rpc.Target) (net.Conn, error) {
			dials++
			select {
			case <-time.After(time.Second):
				return nil, io.ErrNoProgress
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}})
		defer pool.Stop()
		target := rpc.Target{Address: "unknown:8300"}
		var running sync.WaitGroup
		for range 10 {
			running.Go(func() {
				_, err := pool.Call(t.Context(), target, rpc.Header{}, "Echo", nil)
				assertConnError(t, err, false)
				if !errors.Is(err, io.ErrNoProgress) {
					t.Error(err)
				}
			})
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := pool.Call(ctx, target, rpc.Header{}, "Echo", nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("caller with a short deadline: %v", err)
		}
		running.Wait()
		assertWithin(t, 0, func() {
			_, err := pool.Call(t.Context(), target, rpc.Header{}, "Echo", nil)
			assertConnError(t, err, false)
		})
		if dials != 1 {
			t.Errorf("%d dials", dials)
		}
		time.Sleep(100 * time.Millisecond)
		running.Go(func() {
			_, err := pool.Call(t.Context(), target, rpc.Header{}, "Echo", nil)
			assertConnError(t, err, false)
		})
		synctest.Wait()
		assertWithin(t, 0, func() { // cancels the dial
			pool.Disconnect(target)
			running.Wait()
		})
		if dials != 2 {
			t.Errorf("%d dials", dials)
		}
	})
}

// A listener that never completes the handshake costs only the dial timeout.
func TestHandshakeTimeout(t *testing.T) {
	withPair(t, echoHandler(nil), setup{}, func(p *pair) {
		mute := p.network.listen("unresponsive:8300")
		defer mute.Close()
		go func() {
			if conn, err := mute.Accept(); err == nil {
				p.Cleanup(func() { conn.Close() })
			}
		}()
		assertWithin(p, 3*time.Second, func() {
			_, err := p.pool.Call(p.Context(), rpc.Target{Address: "unresponsive:8300"}, rpc.Header{}, "Echo", nil)
			assertConnError(p, err, false)
		})
	})
}

func TestNodeIDMismatch(t *testing.T) {
	withPair(t, echoHandler(nil), setup{}, func(p *pair) {
		for id, wantOK := range map[string]bool{"": true, "server": true, "another": false, "serve": false, "server2": false} {
			target := rpc.Target{ID: id, Address: p.target.Address}
			_, err := p.pool.Call(p.Context(), target, rpc.Header{}, "Echo", nil)
			transferErr := p.pool.Transfer(p.Context(), target, rpc.Header{}, "Echo", nil, nil, nil)
			if !wantOK {
				assertConnError(p, err, false)
				assertConnError(p, transferErr, false)
			} else if err != nil {
				p.Errorf("%q: %v", id, err)
			}
		}
	})
}

func TestConnsPerClient(t *testing.T) {
	withPair(t, echoHandler(nil), setup{limits: rpc.Limits{MaxConnsPerClient: 3}}, func(p *pair) {
		call := func(id string) error {
			_, err := p.pool.Call(p.Context(), rpc.Target{ID: id, Address: p.target.Address}, rpc.Header{}, "Echo", nil)
			return err
		}
		other := rpc.NewPool(rpc.PoolConfig{Dial: func(ctx context.Context, t rpc.Target) (net.Conn, error) { return p.network.dial(ctx, t.Address) }})
		defer other.Stop()
		if err := errors.Join(call(""), call("server")); err != nil {
			p.Fatal(err)
		}
		if _, err := other.Call(p.Context(), p.target, rpc.Header{}, "Echo", nil); err != nil {
			p.Fatal(err)
		}
		_, err := other.Call(p.Context(), rpc.Target{Address: p.target.Address}, rpc.Header{}, "Echo", nil)
		assertConnError(p, err, false)
		p.pool.Disconnect(p.target)
		time.Sleep(100 * time.Millisecond)
		if _, err := other.Call(p.Context(), rpc.Target{Address: p.target.Address}, rpc.Header{}, "Echo", nil); err != nil {
			p.Error(err)
		}
	})
}

// ConnError.Sent distinguishes requests that were not fully written from those that may have arrived.
func TestSentIsFalseForUnwrittenRequests(t *testing.T) {
	withPair(t, echoHandler(nil), setup{}, func(p *pair) {
		p.network.listen("unresponsive:8300")
		conns := p.listenWithoutReading("unresponsive:8300")
		target := rpc.Target{Address: "unresponsive:8300"}
		var running sync.WaitGroup
		call := func(length int, sent bool) {
			running.Go(func() {
				_, err := p.pool.Call(p.Context(), target, rpc.Header{}, "Echo", make([]byte, length))
				assertConnError(p, err, sent)
			})
			synctest.Wait()
		}
		call(10, true)
		call(1<<20, false) // blocks the writer
		call(10, false)    // queued behind it
		for range 10 {
			call(60_000, false) // These fill the send queue and then wait for space.
		}
		ctx, cancel := context.WithTimeout(p.Context(), time.Second)
		defer cancel()
		if _, err := p.pool.Call(ctx, target, rpc.Header{}, "Echo", nil); !errors.Is(err, context.DeadlineExceeded) {
			p.Error(err)
		}
		for _, conn := range *conns {
			conn.Close()
		}
		running.Wait()
	})
}

// A connection to a peer that does not read is closed.
func TestStalledWriteClosesConnection(t *testing.T) {
	withPair(t, echoHandler(nil), setup{}, func(p *pair) {
		conns := p.listenWithoutReading("unresponsive:8300")
		start := time.Now()
		_, err := p.pool.Call(p.Context(), rpc.Target{Address: "unresponsive:8300"}, rpc.Header{}, "Echo", make([]byte, 1<<20))
		assertConnError(p, err, false)
		if took := time.Since(start); took < 4*time.Second || took > 12*time.Second {
			p.Errorf("noticed after %v", took)
		}
		for _, conn := range slices.Clone(*conns) {
			conn.Close()
		}
	})
}

// listenWithoutReading starts a server that completes the handshake and then stops reading.
func (p *pair) listenWithoutReading(address string) *[]net.Conn {
	l := p.network.listen(address)
	var conns []net.Conn
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conns = append(conns, conn)
			_, _ = io.ReadFull(conn, make([]byte, 2+16))
			_, _ = conn.Write(helloFrame)
		}
	}()
	p.Cleanup(func() { l.Close() })
	return &conns
}

// Connections that send no preamble are evicted oldest first, and time out.
func TestPendingHandshakeLimit(t *testing.T) {
	withPair(t, echoHandler(nil), setup{limits: rpc.Limits{MaxPendingHandshakes: 3, Handshake: time.Minute}}, func(p *pair) {
		var silent []net.Conn
		for range 10 {
			conn, err := p.network.dial(p.Context(), p.target.Address)
			if err != nil {
				p.Fatal(err)
			}
			defer conn.Close()
			silent = append(silent, conn)
			synctest.Wait()
		}
		p.assertServing()
		closed := func() (n int) {
			for _, conn := range silent {
				conn.SetReadDeadline(time.Now().Add(time.Millisecond))
				if _, err := conn.Read(make([]byte, 1)); errors.Is(err, io.EOF) {
					n++
				}
			}
			return n
		}
		if n := closed(); n != 8 { // The call's own connection evicted one more.
			p.Errorf("%d of 10 are closed", n)
		}
		time.Sleep(2 * time.Minute)
		if n := closed(); n != 10 {
			p.Errorf("%d of 10 are closed after the timeout", n)
		}
	})
}

// Plaintext is refused if TLS is required, and a peer that fails the server check is not marked as a server.
func TestPlaintextIsRefused(t *testing.T) {
	security := rpc.Security{Required: func() bool { return true }}
	withPair(t, echoHandler(nil), setup{limits: rpc.Limits{Security: security}}, func(p *pair) {
		_, err := p.call(p.Context(), "Echo", nil)
		assertConnError(p, err, false)
	})
	noServers := rpc.Security{Server: func(*tls.ConnectionState) error { return errors.New("no server") }}
	peers := fakeHandler{call: func(_ context.Context, r *rpc.Request) ([]byte, error) {
		if r.Peer.Server || r.Peer.Unauthenticated {
			t.Errorf("%+v", r.Peer)
		}
		return nil, nil
	}}
	withPair(t, peers, setup{limits: rpc.Limits{Security: noServers}}, func(p *pair) {
		if _, err := p.call(p.Context(), "Echo", nil); err != nil {
			p.Error(err)
		}
	})
}
