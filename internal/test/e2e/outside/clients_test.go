//go:build e2e && linux

package outside

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

// A stuckClient sends some bytes to one of the agent's ports, and then neither sends nor reads.
type stuckClient struct{ port, sends string }

func get(path string) string { return "GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n" }

func halfPut(path string) string {
	return "PUT " + path + " HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9999\r\n\r\n\x1f"
}

// dnsQuery asks for the address of consul.service.consul over TCP.
const dnsQuery = "\x00\x27\x00\x01\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x06consul\x07service\x06consul\x00\x00\x01\x00\x01"

var stuckClients = map[fault]stuckClient{
	"HTTP silent":                {"http", ""},
	"HTTP half header":           {"http", "GET /v1/"},
	"HTTP half body":             {"http", halfPut("/v1/kv/half")},
	"HTTP half restore":          {"http", halfPut("/v1/snapshot")},
	"HTTP unread monitor":        {"http", get("/v1/agent/monitor?loglevel=trace")},
	"HTTP unread metrics stream": {"http", get("/v1/agent/metrics/stream")},
	"HTTP unread snapshot":       {"http", get("/v1/snapshot")},
	"HTTPS silent":               {"https", ""},
	"DNS silent":                 {"dns", ""},
	"DNS half query":             {"dns", dnsQuery[:9]},
	"DNS unread":                 {"dns", strings.Repeat(dnsQuery, 3000)},
	"gRPC silent":                {"grpc", ""},
	"gRPC preface only":          {"grpc", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"},
	"RPC silent":                 {"server", ""},
	"gossip silent":              {"serf_lan", ""},
}

var httpClients, otherClients = clientFaults(true), clientFaults(false)

func clientFaults(http bool) faults {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(stuckClients)), func(f fault) bool { return strings.HasPrefix(string(f), "HTTP") != http })
}

// connect opens count connections at each fault, and closes them at the repair. With read, it waits for the start of each response.
func (h *host) connect(c stuckClient, count int, read bool) {
	// With small buffers in the row's network namespace, a client that does not read blocks the agent's writes soon.
	for _, name := range []string{"tcp_rmem", "tcp_wmem"} {
		h.must(os.WriteFile("/proc/sys/net/ipv4/"+name, []byte("4096 65536 131072"), 0o600))
	}
	var conns []net.Conn
	h.onFault(func() {
		for range count {
			conn, err := net.Dial("tcp", h.agent.Addr(c.port))
			h.must(err)
			conns = append(conns, conn)
			go io.WriteString(conn, c.sends) // ends at the latest when conn is closed
			if read {
				_ = conn.SetReadDeadline(time.Now().Add(promptLimit))
				_, _ = conn.Read(make([]byte, 4096)) // the row's work shows whether the agent refuses requests
			}
		}
	}, func() {
		for _, conn := range conns {
			conn.Close()
		}
		conns = nil
	})
}

// client stages stuck clients, and returns the work of a healthy one: a DNS query, or a snapshot that is larger than the buffers.
func client(h *host, f fault) work {
	c := stuckClients[f]
	if h.agent.Ports[c.port] <= 0 {
		h.must(h.agent.ReservePorts(c.port))
	}
	if c.port == "https" {
		h.agent.Set(object{"tls": object{"https": object{"cert_file": h.write("cert.pem", h.certPEM), "key_file": h.write("key.pem", h.keyPEM)}}})
	}
	h.connect(c, 3, false)
	if !strings.Contains(c.sends, "snapshot") {
		return work{try: func() error { return h.resolve("tcp", "agent.node.consul.") }}
	}
	key := h.name()
	return work{
		start: func() error { return h.agent.Put(key, incompressible(400<<10)) },
		try:   func() error { return h.agent.Call("GET", "/v1/snapshot", nil, nil) },
	}
}

func incompressible(size int) string {
	data := make([]byte, size)
	_, _ = rand.Read(data)
	return string(data)
}

// eventStream stages clients that never read a stream, and returns work that expects a large change on another stream of the key.
func eventStream(h *host, _ fault) work {
	const path = "/v1/watch?key=streamed"
	h.connect(stuckClient{"http", get(path)}, 3, false)
	return work{try: func() error {
		ctx, cancel := context.WithTimeout(context.Background(), promptLimit)
		defer cancel()
		request, err := http.NewRequestWithContext(ctx, "GET", h.agent.URL+path, nil)
		if err != nil {
			return err
		}
		response, err := h.agent.HTTP.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		value := incompressible(99 << 10)
		if err := h.agent.Put("streamed", value); err != nil {
			return err
		}
		for stream := bufio.NewReader(response.Body); ; {
			line, err := stream.ReadString('\n')
			if err != nil {
				return fmt.Errorf("the stream lacks the change: %w", err)
			}
			if strings.Contains(line, base64.StdEncoding.EncodeToString([]byte(value))) {
				return nil
			}
		}
	}}
}

// idleConnections stages a program that opens a connection for each request, and closes none.
func idleConnections(h *host, _ fault) work {
	const limit = 20
	h.agent.Set(object{"limits": object{"http_max_conns_per_client": limit}})
	h.connect(stuckClient{"http", get("/v1/status/leader")}, 3*limit, true)
	return work{try: func() error { return h.agent.Put("other", "program") }}
}
