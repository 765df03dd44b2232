package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/test/kit/testport"
)

// testMesh is a server with helpers to run built-in proxies and services on loopback.
type testMesh struct {
	*realAgent
	api *apiclient.Client
}

func newTestMesh(t *testing.T, hcl string) *testMesh {
	m := &testMesh{realAgent: newRealAgent(t, `server = true bootstrap = true connect { test_ca_leaf_root_change_spread = "1ms" } `+hcl)}
	var err error
	m.api, err = apiclient.New(apiclient.Config{Address: m.HTTPAddrs()[0].String(), Token: "root"})
	m.must(err)
	eventually(t, "the CA is ready", func() bool { return m.api.Get(t.Context(), "/v1/agent/connect/ca/leaf/web", nil, nil) == nil })
	return m
}

func (m *testMesh) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *testMesh) call(method, path, body string) {
	m.t.Helper()
	m.must(m.api.Call(m.t.Context(), apiclient.Request{Method: method, Path: "/v1/" + path, Body: strings.NewReader(body)}, nil))
}

func (m *testMesh) put(path, format string, args ...any) {
	m.t.Helper()
	m.call(http.MethodPut, path, fmt.Sprintf(format, args...))
}

func (m *testMesh) entry(kind, name, fields string) {
	m.t.Helper()
	m.put("config", `{"Kind":%q,"Name":%q,%s}`, kind, name, fields)
}

func (m *testMesh) leaf(service string) tls.Certificate {
	var leaf struct{ CertPEM, PrivateKeyPEM string }
	m.must(m.api.Get(m.t.Context(), "/v1/agent/connect/ca/leaf/"+service, nil, &leaf))
	cert, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	m.must(err)
	return cert
}

// serve handles TCP connections until the test ends, and returns the port.
func (m *testMesh) serve(handle func(net.Conn)) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	m.must(err)
	m.t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				handle(conn)
			}()
		}
	}()
	return l.Addr().(*net.TCPAddr).Port
}

// echo starts a service that sends a banner line, echoes its input, and sends "bye" after EOF.
func (m *testMesh) echo(banner string) int {
	return m.serve(func(conn net.Conn) {
		fmt.Fprintln(conn, banner)
		io.Copy(conn, conn)
		fmt.Fprint(conn, "bye")
	})
}

// sidecar starts an echo service behind a registered TCP proxy. The ID is also its banner and tag.
func (m *testMesh) sidecar(service, id string, flags ...string) (*testProxy, int) {
	port := testport.Reserve(m.t)
	m.put("agent/service/register", `{"Name":%q,"ID":%q,"Tags":[%[2]q],"Address":"127.0.0.1","Port":%d,
		"Connect":{"SidecarService":{"Port":%d,"Proxy":{"Config":{"protocol":"tcp"}},"Check":{"TTL":"1h","Status":"passing"}}}}`, service, id, m.echo(id), port)
	return m.proxy(append(flags, "-sidecar-for", id)...).logs("proxy is ready"), port
}

// upstream starts a proxy for "web" and returns the upstream's local address.
func (m *testMesh) upstream(name string, flags ...string) (*testProxy, string) {
	addr := testport.Addr(m.t)
	return m.proxy(append(flags, "-service=web", "-upstream="+name+":"+addr)...).logs("proxy is ready"), addr
}

// registeredUpstream is like upstream for a registered proxy, whose upstream can have a Config.
func (m *testMesh) registeredUpstream(name, config string, flags ...string) (*testProxy, string) {
	port := testport.Reserve(m.t)
	m.put("agent/service/register", `{"Name":"web","Port":1,"Connect":{"SidecarService":{"Port":%d,
		"Proxy":{"Upstreams":[{"DestinationName":%q,"LocalBindPort":%d,"Config":{%s}}]}}}}`, testport.Reserve(m.t), name, port, config)
	return m.proxy(append(flags, "-sidecar-for=web")...).logs("proxy is ready"), fmt.Sprint("127.0.0.1:", port)
}

type testProxy struct {
	t    *testing.T
	stop context.CancelFunc
	done chan struct{}

	mu  sync.Mutex // guards log
	log strings.Builder
}

func (m *testMesh) proxy(flags ...string) *testProxy {
	ctx, stop := context.WithCancel(m.t.Context())
	p := &testProxy{t: m.t, stop: stop, done: make(chan struct{})}
	args := append([]string{"connect", "proxy", "-drain-timeout=0s", "-http-addr", m.HTTPAddrs()[0].String()}, flags...)
	go func() {
		defer close(p.done)
		if code := run(ctx, &cli.Console{Out: p, Err: p, Getenv: func(string) string { return "" }}, args); code != 0 {
			m.t.Errorf("proxy exited with %d", code)
		}
	}()
	m.t.Cleanup(func() {
		if <-p.done; m.t.Failed() {
			m.t.Logf("proxy %v:\n%s", flags, &p.log)
		}
	})
	return p
}

func (p *testProxy) Write(line []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.Write(line)
}

func (p *testProxy) logged(text string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Contains(p.log.String(), text)
}

func (p *testProxy) logs(text string) *testProxy {
	p.t.Helper()
	eventually(p.t, "the proxy logs "+text, func() bool { return p.logged(text) })
	return p
}

// refuses waits until connections to addr fail and the proxy has logged the reason.
func (p *testProxy) refuses(addr, reason string) {
	p.t.Helper()
	eventually(p.t, "connections fail with "+reason, func() bool { return meshBanner(addr) == "" && p.logged(reason) })
}

// dialMesh connects to a TCP address or socket path. Without a banner it returns no connection.
func dialMesh(addr string) (net.Conn, string) {
	network := "tcp"
	if strings.HasSuffix(addr, ".sock") {
		network = "unix"
	}
	conn, err := net.Dial(network, addr)
	if err != nil {
		return nil, ""
	}
	conn.SetDeadline(time.Now().Add(time.Minute))
	banner, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		conn.Close()
		return nil, ""
	}
	return conn, strings.TrimSpace(banner)
}

func meshBanner(addr string) string {
	conn, banner := dialMesh(addr)
	if conn != nil {
		conn.Close()
	}
	return banner
}

// connect retries until it has a connection with the given banner.
func (m *testMesh) connect(addr, want string) (conn net.Conn) {
	m.t.Helper()
	eventually(m.t, "a connection reaches "+want, func() bool {
		var banner string
		if conn, banner = dialMesh(addr); conn != nil && banner != want {
			conn.Close()
		}
		return banner == want
	})
	m.t.Cleanup(func() { conn.Close() })
	return conn
}

// routesTo waits until ten connections in a row reach one instance.
func (m *testMesh) routesTo(addr, want string) {
	m.t.Helper()
	eventually(m.t, "all connections reach "+want, func() bool {
		for range 10 {
			if meshBanner(addr) != want {
				return false
			}
		}
		return true
	})
}

func (m *testMesh) expectOpen(conn net.Conn) {
	m.t.Helper()
	fmt.Fprint(conn, "ping")
	if got, err := io.ReadAll(io.LimitReader(conn, 4)); string(got) != "ping" {
		m.t.Fatalf("echo = %q, %v", got, err)
	}
}

func (m *testMesh) expectClosed(conn net.Conn) {
	m.t.Helper()
	if got, err := io.ReadAll(conn); len(got) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		m.t.Fatalf("connection was not closed: read %q, %v", got, err)
	}
}
