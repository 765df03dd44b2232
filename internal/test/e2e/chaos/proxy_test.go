//go:build e2e

package chaos

import (
	"context"
	"io"
	"net"
	"os"
	"sync"
	"testing"

	"lictor/internal/test/kit/wansim"
)

// A proxy forwards a server's advertised RPC port to the address that the server binds.
type proxy struct {
	namespace   *os.File
	front, back string
	cancel      context.CancelFunc
	running     sync.WaitGroup // stop waits for these goroutines
}

// newProxy starts a proxy on a host and changes the agent's configuration to listen behind it.
func newProxy(t *testing.T, h *host, config map[string]any) *proxy {
	t.Helper()
	config["bind_addr"], config["serf_lan"], config["advertise_addr"] = "127.0.0.1", h.address, h.address
	p := &proxy{namespace: openNamespace(t, h.namespace), front: h.address + ":8300", back: "127.0.0.1:8300"}
	if err := p.start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.stop)
	return p
}

func (p *proxy) start() error {
	var listener net.Listener
	err := wansim.InNamespace(p.namespace, func() (err error) {
		listener, err = net.Listen("tcp", p.front)
		return err
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = func() {
		_ = listener.Close()
		cancel()
	}
	p.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.forward(ctx, conn) })
		}
	})
	return nil
}

func (p *proxy) forward(ctx context.Context, client net.Conn) {
	defer client.Close()
	server, err := dialFrom(ctx, p.namespace, "tcp", p.back)
	if err != nil {
		return
	}
	defer server.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p.running.Go(func() { _, _ = io.Copy(server, client); cancel() })
	p.running.Go(func() { _, _ = io.Copy(client, server); cancel() })
	<-ctx.Done()
}

// stop closes all connections. New ones are refused until start.
func (p *proxy) stop() {
	p.cancel()
	p.running.Wait()
}
