package router

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"lictor/gossip"
	"lictor/internal/consulwire/transport"
	"lictor/internal/rpc"
	"lictor/internal/test/kit/fakenet"
)

// slowHandler responds to each call after 20 s, which exceeds every probe and keepalive timeout.
type slowHandler struct{ rpc.Handler }

func (slowHandler) Call(ctx context.Context, _ *rpc.Request) ([]byte, error) {
	select {
	case <-time.After(20 * time.Second):
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// A pendingWrite is a write that a server is executing.
type pendingWrite struct {
	*Router
	network *fakenet.Network
	server  *rpc.Server
	target  rpc.Target
	result  chan error
}

const serverIP = "10.0.0.1"

// withPendingWrite runs test in fake time.
func withPendingWrite(t *testing.T, test func(t *testing.T, w pendingWrite)) {
	synctest.Test(t, func(t *testing.T) {
		w := pendingWrite{Router: newTestRouter(t), network: fakenet.New(1), result: make(chan error, 1)}
		w.target = rpc.Target{ID: "id-1", Address: serverIP + ":8300"}
		w.network.Latency(10 * time.Millisecond)
		listener, err := w.network.Host(serverIP).Listen(netip.MustParseAddrPort(w.target.Address))
		if err != nil {
			t.Fatal(err)
		}
		mux := rpc.NewMux(listener, w.target.ID, slog.New(slog.DiscardHandler), rpc.Limits{})
		defer mux.Close()
		w.server = rpc.NewServer(rpc.ServerConfig{Calls: mux.Protocol(rpc.ProtocolCalls), Handler: slowHandler{}})
		defer w.server.Stop()
		w.server.Serve()
		mux.Serve()

		client := w.network.Host("10.0.0.9")
		dial := func(ctx context.Context, t rpc.Target) (net.Conn, error) { return client.Dial(ctx, t.Address) }
		w.Pool = &Pool{lictor: rpc.NewPool(rpc.PoolConfig{Dial: dial}), consul: transport.NewPool(nil)}
		defer w.Stop()
		go func() {
			_, err := w.Pool.Call(t.Context(), w.target, rpc.Header{}, "Write", nil)
			w.result <- err
		}()
		time.Sleep(time.Second)
		test(t, w)
	})
}

// Gossip reports a graceful leave as a failure if the leave intent arrives late, and as EventsLost if the member list is read first.
func TestWriteToRemovedServerCompletes(t *testing.T) {
	for _, event := range []gossip.EventType{gossip.MemberLeave, gossip.MemberFail, gossip.MemberReap, gossip.EventsLost} {
		t.Run(event.String(), func(t *testing.T) {
			withPendingWrite(t, func(t *testing.T, w pendingWrite) {
				w.Disconnect([]rpc.Target{w.target}, event)
				if err := <-w.result; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// A server that is shutting down fails a probe, because it refuses new connections.
func TestWriteToDrainingServerSurvivesFailedProbe(t *testing.T) {
	withPendingWrite(t, func(t *testing.T, w pendingWrite) {
		go w.server.Drain(t.Context())
		time.Sleep(time.Second)
		if w.Ping(w.target) {
			t.Fatal("the draining server passed a probe")
		}
		w.Pool.DisconnectUnresponsive(w.target)
		if err := <-w.result; err != nil {
			t.Error(err)
		}
	})
}

func TestWriteToDeadServerFailsPromptly(t *testing.T) {
	for _, event := range []gossip.EventType{gossip.MemberFail, gossip.EventsLost, gossip.MemberUpdate} {
		t.Run(event.String(), func(t *testing.T) {
			withPendingWrite(t, func(t *testing.T, w pendingWrite) {
				w.network.Isolate(serverIP)
				start := time.Now()
				w.Disconnect([]rpc.Target{w.target}, event)
				err := <-w.result
				connErr, ok := errors.AsType[*rpc.ConnError](err)
				if took := time.Since(start); !ok || !connErr.Sent || took > time.Second {
					t.Errorf("got %v after %s, want an unknown outcome within 1s", err, took)
				}
			})
		})
	}
}
