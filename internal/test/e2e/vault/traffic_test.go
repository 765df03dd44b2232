//go:build e2e

package vault

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// startEcho runs an echo service until the test ends.
func startEcho(t *testing.T) *net.TCPAddr {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				io.Copy(conn, conn)
			}()
		}
	}()
	return listener.Addr().(*net.TCPAddr)
}

// serve runs an echo service behind a built-in proxy on agent a.
func serve(a *agent, service string) {
	t := a.t
	start(t, "the proxy of "+service, a.Path, "connect", "proxy", "-http-addr", a.Addr("http"), "-service", service,
		"-listen", testport.Addr(t), "-service-addr", startEcho(t).String(), "-register")
}

// traffic opens one connection after another through two built-in proxies. Any failure after the first success fails the test.
type traffic struct {
	t           *testing.T
	connections atomic.Int64
}

// connect starts traffic from service source on agent a to destination, which is in datacenter dc if that is not empty.
func connect(a *agent, source, destination, dc string) *traffic {
	t, port := a.t, testport.Reserve(a.t)
	t.Helper()
	id := source + "-to-" + destination
	upstream := object{"DestinationName": destination, "Datacenter": dc, "LocalBindPort": port}
	check(t, a.Call("PUT", "/v1/agent/service/register", object{
		"Kind": "connect-proxy", "Name": id, "Address": "127.0.0.1", "Port": testport.Reserve(t),
		"Proxy": object{"DestinationServiceName": source, "Upstreams": []object{upstream}},
	}, nil))
	start(t, "the proxy of "+source, a.Path, "connect", "proxy", "-http-addr", a.Addr("http"), "-proxy-id", id)
	proccluster.Eventually(t, source+" reaches "+destination, func() error { return echo(port) })

	tr := &traffic{t: t}
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			if err := echo(port); err != nil {
				t.Errorf("%s: connection %d failed at %s: %v", id, tr.connections.Load()+1, time.Now().Format(time.StampMilli), err)
				return
			}
			tr.connections.Add(1)
		}
	})
	t.Cleanup(func() { // runs before the proxies and agents stop
		stop()
		running.Wait()
		t.Logf("%s: %d connections", id, tr.connections.Load())
	})
	return tr
}

// echoTimeout is long because the machine may be busy.
const echoTimeout = time.Minute

func echo(port int) error {
	conn, err := net.DialTimeout("tcp", fmt.Sprint("127.0.0.1:", port), echoTimeout)
	if err != nil {
		return err
	}
	return echoOver(conn)
}

// echoOver closes the connection.
func echoOver(conn net.Conn) error {
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(echoTimeout))
	const sent = "ping"
	if _, err := io.WriteString(conn, sent); err != nil {
		return err
	}
	received := make([]byte, len(sent))
	if _, err := io.ReadFull(conn, received); err != nil {
		return err
	}
	if string(received) != sent {
		return fmt.Errorf("received %q", received)
	}
	return nil
}

// flows waits for ten more connections.
func (tr *traffic) flows() {
	tr.t.Helper()
	want := tr.connections.Load() + 10
	proccluster.Eventually(tr.t, "more connections succeed", func() error {
		if tr.t.Failed() {
			tr.t.FailNow()
		}
		if got := tr.connections.Load(); got < want {
			return fmt.Errorf("%d of %d", got, want)
		}
		return nil
	})
}

// startTraffic connects service web to service db, both on agent a.
func startTraffic(a *agent) *traffic {
	a.t.Helper()
	a.waitForKV()
	serve(a, "db")
	return connect(a, "web", "db", "")
}
