package rpc_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
)

const handshakeCost = 50 * time.Millisecond

// A slowMux has one simulated processor, which needs handshakeCost for each ClientHello.
type slowMux struct {
	*rpc.Mux
	listener *listener
}

func newSlowMux(t *testing.T) slowMux {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	key, template := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), &x509.Certificate{}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	processor := make(chan struct{}, 1)
	config := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		processor <- struct{}{}
		time.Sleep(handshakeCost)
		<-processor
		return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
	}}
	l := newNetwork().listen("mux:1")
	mux := rpc.NewMux(l, "", slog.New(slog.DiscardHandler), rpc.Limits{Security: rpc.Security{Incoming: config}})
	mux.QueueHandshakes(fairqueue.New(1), func(host string) bool { return host == "server" })
	mux.Serve()
	t.Cleanup(func() { mux.Close() })
	return slowMux{mux, l}
}

func (m slowMux) dial(host string) net.Conn {
	client, server := newPipe(memoryAddr(host+":1"), m.listener.address)
	m.listener.conns <- server
	return client
}

// connect reports whether a handshake succeeds in time. The client stalls before its second message.
func (m slowMux) connect(host string, timeout, stall time.Duration) bool {
	conn := m.dial(host)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := rpc.Encrypt(ctx, conn, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519},
		VerifyConnection: func(tls.ConnectionState) error { time.Sleep(stall); return nil }}, false)
	return err == nil
}

func TestReconnectingAgentsMakeSteadyProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const agents = 200
		m, end := newSlowMux(t), time.Now().Add(agents*handshakeCost*3/2)
		var connected atomic.Int32
		var clients sync.WaitGroup
		for i := range agents {
			clients.Go(func() {
				time.Sleep(time.Duration(i) * 15 * time.Millisecond)
				for time.Now().Before(end) {
					if m.connect(fmt.Sprint("agent", i), 3*time.Second, 0) {
						connected.Add(1)
						return
					}
				}
			})
		}
		time.Sleep(4 * time.Second)
		if !m.connect("server", 3*handshakeCost, 0) {
			t.Error("a server waited behind the agents")
		}
		if clients.Wait(); connected.Load() != agents {
			t.Errorf("%d of %d agents connected", connected.Load(), agents)
		}
	})
}

func TestStalledHandshakeDelaysNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSlowMux(t)
		var clients sync.WaitGroup
		defer clients.Wait()
		clients.Go(func() { m.connect("agent", time.Minute, 4*time.Second) })
		if _, err := m.dial("agent").Write([]byte{4, 0x16, 3, 1}); err != nil { // an incomplete ClientHello
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if !m.connect("agent", handshakeCost+time.Millisecond, 0) {
			t.Error("a handshake waited for a stalled peer")
		}
	})
}

func TestLateHandshakesRunUntilMuxCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSlowMux(t)
		var connected atomic.Int32
		var clients sync.WaitGroup
		for range 80 {
			clients.Go(func() {
				if m.connect("agent", time.Minute, 0) {
					connected.Add(1)
				}
			})
		}
		time.Sleep(50*handshakeCost + time.Millisecond)
		start := time.Now()
		m.Close()
		if clients.Wait(); connected.Load() != 50 || time.Since(start) > handshakeCost {
			t.Errorf("%d clients connected, want 50; Close took %s", connected.Load(), time.Since(start))
		}
	})
}
