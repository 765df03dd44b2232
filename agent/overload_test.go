package agent

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"lictor/agent/router"
	"lictor/agent/server"
	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/test/kit/liveheap"
	"lictor/internal/view"
)

// descriptors returns the number of open file descriptors, or 0 if it is unknown.
func descriptors() int {
	open, _ := os.ReadDir("/dev/fd")
	return len(open)
}

// resourceBaseline records resource usage. The returned function fails the test unless usage returns to that level.
func (s *testAgent) resourceBaseline() func() {
	goroutines, files, before := runtime.NumGoroutine(), descriptors(), liveheap.Bytes()
	return func() {
		s.t.Helper()
		s.eventually("the goroutines have exited", func() bool { return runtime.NumGoroutine() <= goroutines+20 })
		s.eventually("the connections are closed", func() bool { return descriptors() <= files+10 })
		if after := liveheap.Bytes(); after > before+16<<20 {
			s.t.Errorf("the heap was %d MiB and is %d MiB", before>>20, after>>20)
		}
	}
}

// checkReachable makes HTTP, HTTPS and RPC requests on new connections, from the address that causes the overload.
func (s *testAgent) checkReachable(v *testCerts, https string) {
	s.t.Helper()
	s.checkHealthy()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: v.client("cli"), DisableKeepAlives: true}, Timeout: waitTimeout}
	resp, err := client.Get("https://" + https + "/v1/kv/well?raw")
	if err != nil {
		s.t.Fatalf("HTTPS: %v", err)
	}
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); err != nil || string(text) != "yes" {
		s.t.Fatalf("HTTPS: %q, %v", text, err)
	}
	if err := s.callRPC(v); err != nil {
		s.t.Fatalf("port 8300: %v", err)
	}
}

// callRPC makes one RPC over a new connection to the server port.
func (s *testAgent) callRPC(v *testCerts) error {
	c := v.client("client")
	pool := rpc.NewPool(rpc.PoolConfig{Dial: func(ctx context.Context, t rpc.Target) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", t.Address)
		if err != nil {
			return nil, err
		}
		return rpc.Encrypt(ctx, conn, c, false)
	}})
	defer pool.Stop()
	_, err := pool.Call(timeoutCtx(s.t), rpc.Target{Address: s.rpcAddr()}, rpc.Header{}, "Status.Leader", []byte{0x80})
	return err
}

// Silent and stalled connections time out. Meanwhile other clients are served, even from the same address.
func TestStalledConnections(t *testing.T) {
	noLeaks(t)
	v := newTestCerts(t)
	s, https := startSecure(t, v, `limits { https_handshake_timeout = "2s" rpc_handshake_timeout = "2s" }`)
	s.checkReachable(v, https)
	flat := s.resourceBaseline()
	var held []net.Conn
	open := func(address string, n int, prefix string) {
		for range n {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			io.WriteString(conn, prefix)
			held = append(held, conn)
		}
	}
	hello := "\x16\x03\x01\x02\x00\x01" // the beginning of a TLS handshake
	open(https, 60, "")
	open(https, 60, hello)
	for _, prefix := range []string{"", "\x01", "\x02\x05ab", "\x04", "\x04" + hello} {
		open(s.rpcAddr(), 100, prefix)
	}
	s.checkReachable(v, https)
	for _, conn := range held {
		conn.SetReadDeadline(time.Now().Add(waitTimeout))
		if _, err := io.Copy(io.Discard, conn); err != nil && !isReset(err) {
			t.Fatalf("a connection to %s is still open: %v", conn.RemoteAddr(), err)
		}
		conn.Close()
	}
	s.checkReachable(v, https)
	flat()
}

// Garbage during or after a TLS handshake does not affect the agent.
func TestMalformedTLS(t *testing.T) {
	noLeaks(t)
	v := newTestCerts(t)
	s, https := startSecure(t, v)
	client := v.client("client")
	s.checkReachable(v, https)
	flat := s.resourceBaseline()
	for i := range 60 {
		noise := make([]byte, 1+i*30)
		rand.Read(noise)
		for address, first := range map[string]string{https: "", s.rpcAddr(): "\x04"} {
			for _, begin := range []string{first, first + "\x16\x03\x01\x00\x05", first + "\x16\x03\x03\x40\x00\x01\x00\x3f\xfc", first + "\x15\x03\x01\x00\x02"} {
				conn, err := net.Dial("tcp", address)
				if err != nil {
					t.Fatal(err)
				}
				conn.Write(append([]byte(begin), noise...))
				conn.Close()
			}
		}
		conn := must(net.Dial("tcp", s.rpcAddr()))
		if secure, err := rpc.Encrypt(timeoutCtx(t), conn, client, false); err == nil {
			secure.Write(noise)
		}
		conn.Close()
		conn = must(net.Dial("tcp", https))
		secure := tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}, Certificates: client.Certificates})
		if secure.Handshake() == nil {
			secure.Write(append([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), noise...))
		}
		conn.Close()
	}
	s.checkReachable(v, https)
	flat()
}

// Endless bodies and packets of any size leak no resources on any port.
func TestGiantBodies(t *testing.T) {
	v := newTestCerts(t)
	s, https := startSecure(t, v)
	s.checkReachable(v, https)
	flat := s.resourceBaseline()
	ends := &s.Cfg.Network.Endpoints
	part := make([]byte, 64<<10)
	rand.Read(part)
	user := append([]byte{8, 0x81, 0xaa}, "UserMsgLen\xd3\x3f\xff\xff\xff\xff\xff\xff\xff"...) // a gossip message that declares 2^62 bytes
	for address, prefixes := range map[string][]string{
		s.HTTPAddrs()[0].String(): {"PUT /v1/kv/giant HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99999999999\r\n\r\n", "PUT /v1/txn HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nffffffffff\r\n", "GET /"},
		https:                     {"", "\x16\x03\x01\xff\xff\x01\xff\xff\xff"},
		s.rpcAddr():               {"\x01\x00\xff\xff\xff\x7f", "\x02\x00\xff\xff\xff\x7f", "\x04\x16\x03\x01\xff\xff\x01\xff\xff\xff"},
		s.DNSAddrs()[0].String():  {"\xff\xff\x01\x02\x01\x00\x00\x01"},
		ends.SerfBindLAN.String(): {string(user), "\x06\xdf\xff\xff\xff\xff", "\x09\x82"},
		ends.SerfBindWAN.String(): {string(user), "\x06\xdf\xff\xff\xff\xff", "\x09\x82"},
	} {
		for _, prefix := range prefixes {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			conn.SetDeadline(time.Now().Add(waitTimeout))
			_, err = io.WriteString(conn, prefix)
			for range 1000 { // 64 MB in total
				if err == nil {
					_, err = conn.Write(part)
				}
			}
			conn.Close()
		}
		s.checkReachable(v, https)
	}
	for _, address := range []string{s.DNSAddrs()[0].String(), ends.SerfBindLAN.String(), ends.SerfBindWAN.String()} {
		conn, err := net.Dial("udp", address)
		if err != nil {
			t.Fatal(err)
		}
		for size := 1; size < 65_000; size += 97 {
			packet := make([]byte, size)
			rand.Read(packet)
			packet[0] %= 16 // a valid gossip message type
			conn.Write(packet)
		}
		conn.Close()
	}
	s.checkReachable(v, https)
	flat()
}

// A flood of connections leaks neither memory nor goroutines.
func TestFlood(t *testing.T) {
	v := newTestCerts(t)
	s, https := startSecure(t, v, `limits { https_handshake_timeout = "1s" rpc_handshake_timeout = "1s" }`)
	s.checkReachable(v, https)
	flat := s.resourceBaseline()
	ends := &s.Cfg.Network.Endpoints
	for _, address := range []string{https, s.rpcAddr(), s.HTTPAddrs()[0].String(), s.DNSAddrs()[0].String(), ends.SerfBindLAN.String(), ends.SerfBindWAN.String()} {
		for range 10 {
			var conns []net.Conn
			for range 150 {
				if conn, err := net.DialTimeout("tcp", address, time.Second); err == nil {
					conns = append(conns, conn)
				}
			}
			for _, conn := range conns {
				conn.Close()
			}
		}
		s.checkReachable(v, https)
	}
	flat()
}

// HTTPS connections over the per-client limit get 429, like HTTP connections.
func TestTooManyConnectionsOfHTTPS(t *testing.T) {
	v := newTestCerts(t)
	s, https := startSecure(t, v, `limits { http_max_conns_per_client = 5 }`)
	c := v.client("cli")
	s.eventually("the connections from the start are closed", func() bool {
		return len(s.conns.Counts()) == 0
	})
	for i := range 8 {
		conn, err := tls.Dial("tcp", https, c)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if i < 5 {
			continue
		}
		conn.SetDeadline(time.Now().Add(waitTimeout))
		text, _ := io.ReadAll(conn)
		if !strings.HasPrefix(string(text), "HTTP/1.1 429 ") {
			t.Errorf("connection %d gets %q", i+1, text)
		}
	}
}

// In enforcing mode, request_limits rejects RPCs from other agents.
func TestRequestLimits(t *testing.T) {
	refusals := regexp.MustCompile(`rpc_rate_limit_exceeded\{[^}]*\} [1-9]`)
	for mode, refused := range map[string]bool{"disabled": false, "permissive": false, "enforcing": true} {
		s := start(t, t.TempDir(), fmt.Sprintf(`telemetry { prometheus_retention_time = "1h" } limits { request_limits { mode = %q read_rate = 2 write_rate = 1 } }`, mode))
		var reads, writes int
		for range 10 {
			q := must((&view.Request{Query: catalog.NodesQuery.Name}).MarshalMsg(nil))
			if _, err := s.server.Handler.Call(timeoutCtx(t), &rpc.Request{Method: router.FetchMethod, Args: q}); errors.Is(err, server.ErrRateLimited) {
				reads++
			}
			if _, err := s.server.Handler.Call(timeoutCtx(t), &rpc.Request{Method: "Catalog.Deregister", Args: []byte{0x80}, Peer: rpc.Peer{Address: "192.0.2.7"}}); errors.Is(err, server.ErrRateLimited) {
				writes++
			}
		}
		if (reads > 0) != refused || (writes > 0) != refused {
			t.Errorf("%s: %d reads and %d writes of 10 are refused", mode, reads, writes)
		}
		if mode != "disabled" {
			s.eventually("the log names the source", func() bool { return strings.Contains(s.log.String(), "method=Catalog.Deregister from=192.0.2.7") })
		}
		// The Prometheus format counts from startup. The JSON format covers only the last complete interval.
		if counted := refusals.MatchString(s.get("/v1/agent/metrics?format=prometheus")); counted != (mode != "disabled") {
			t.Errorf("%s: metric reported = %v", mode, counted)
		}
	}
}
