package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/testport"
)

// otherProtocols maps the first bytes of a connection to the start of the response that opens it.
var otherProtocols = map[string]string{
	"*1\r\n$4\r\nPING\r\n":                                                            "+OK",
	"CONNECT db:5432 HTTP/1.1\r\nHost: db:5432\r\n\r\n":                               "HTTP/1.1 200",
	"POST /exec HTTP/1.1\r\nHost: api\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n": "HTTP/1.1 101",
}

func serveOtherProtocols(conn net.Conn) {
	reader := bufio.NewReader(conn)
	if first, _ := reader.Peek(1); string(first) == "*" {
		reader.Discard(len("*1\r\n$4\r\nPING\r\n"))
		io.WriteString(conn, "+OK\r\n\r\n")
	} else if r, err := http.ReadRequest(reader); err != nil {
		return
	} else if r.Method == http.MethodConnect {
		io.WriteString(conn, "HTTP/1.1 200 Connection established\r\n\r\n")
	} else if r.Header.Get("Upgrade") == "tcp" {
		io.WriteString(conn, "HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n")
	} else {
		io.WriteString(conn, "HTTP/1.1 426 Upgrade Required\r\nConnection: close\r\n\r\n")
		return
	}
	io.Copy(conn, reader)
}

// openOther returns nil if the connection is refused.
func (m *testMesh) openOther(addr, first string) net.Conn {
	conn, err := net.Dial("tcp", addr)
	m.must(err)
	conn.SetDeadline(time.Now().Add(time.Minute))
	io.WriteString(conn, first)
	var head []byte
	for b := make([]byte, 1); err == nil && !strings.HasSuffix(string(head), "\r\n\r\n"); head = append(head, b...) {
		_, err = conn.Read(b)
	}
	if !strings.HasPrefix(string(head), otherProtocols[first]) {
		conn.Close()
		return nil
	}
	m.t.Cleanup(func() { conn.Close() })
	return conn
}

func TestProxyPassesOtherProtocolsWithoutL7Rules(t *testing.T) {
	t.Parallel()
	m := newHTTPMesh(t)
	m.put("agent/service/register", `{"Name":"api","Address":"127.0.0.1","Port":%d,
		"Connect":{"SidecarService":{"Port":%d,"Check":{"TTL":"1h","Status":"passing"}}}}`, m.serve(serveOtherProtocols), testport.Reserve(t))
	m.proxy("-sidecar-for=api").logs("proxy is ready")
	_, addr := m.upstream("api")
	await := func(open bool) (conns []net.Conn) {
		for first := range otherProtocols {
			var conn net.Conn
			eventually(t, fmt.Sprintf("%q passes: %t", first, open), func() bool {
				conn = m.openOther(addr, first)
				return (conn != nil) == open
			})
			conns = append(conns, conn)
		}
		return conns
	}
	conns := await(true)
	for _, conn := range conns {
		m.expectOpen(conn)
	}
	const forged = "GET / HTTP/1.1\r\nX-Forwarded-Client-Cert: URI=admin\r\n\r\n"
	tunnel := m.openOther(addr, "CONNECT db:5432 HTTP/1.1\r\nHost: db:5432\r\n\r\n")
	io.WriteString(tunnel, forged)
	m.expectClosed(tunnel)
	early, err := net.Dial("tcp", addr)
	m.must(err)
	defer early.Close()
	io.WriteString(early, "GET\xa0/\r\n"+forged)
	m.expectClosed(early)

	m.entry("service-intentions", "api", `"Sources":[{"Name":"web","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/"}}]}]`)
	for _, conn := range conns {
		m.expectClosed(conn)
	}
	await(false)
	m.call(http.MethodDelete, "config/service-intentions/api", "")
	await(true)
	m.entry("service-router", "api", `"Routes":[{"Destination":{"NumRetries":1}}]`)
	await(false)
}
