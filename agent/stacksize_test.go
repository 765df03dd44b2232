//go:build !race

package agent

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// A blocking query has two goroutines, with stacks of up to 8 and 4 KiB. A stack doubles when it is full, so the limit catches a
// large variable in a function that waits.
func TestBlockingQueriesHaveSmallStacks(t *testing.T) {
	const waiters = 400
	s := start(t, t.TempDir(), `limits { http_max_conns_per_client = 1000 }`)
	s.put("/v1/agent/service/register", `{"Name":"web"}`)
	s.eventually("the service is in the catalog", func() bool { return s.get("/v1/health/service/web") != "[]" })
	response, err := http.Get(s.url("/v1/health/service/web"))
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	before := stacks()
	for range waiters {
		conn, err := net.Dial("tcp", s.HTTPAddrs()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "GET /v1/health/service/web?index=%s HTTP/1.1\r\nHost: %s\r\n\r\n", response.Header.Get("X-Consul-Index"), conn.RemoteAddr())
	}
	s.eventually("all queries are blocking", func() bool { return running("lictor/internal/view.(*localEntry).wait") >= waiters })
	each := 0
	for range 10 { // each collection halves oversized stacks
		if each = (stacks() - before) / waiters; each <= 14<<10 {
			return
		}
	}
	t.Errorf("a blocking query uses %d bytes of stack", each)
}

// An HTTP/2 request has one goroutine, whose stack is grown in advance only if it will not wait.
func TestBlockingQueriesOverHTTP2HaveSmallStacks(t *testing.T) {
	const connections, streams = 4, 100
	certs := newTestCerts(t)
	s, address := startSecure(t, certs)
	s.put("/v1/kv/a", "1")
	c := certs.client("cli")
	c.NextProtos = []string{"h2"}
	var header bytes.Buffer
	for _, field := range [][2]string{{":method", "GET"}, {":scheme", "https"}, {":authority", address}, {":path", "/v1/kv/a?index=99999"}} {
		hpack.NewEncoder(&header).WriteField(hpack.HeaderField{Name: field[0], Value: field[1], Sensitive: true})
	}
	before := stacks()
	for range connections { // raw frames, because a client's goroutines would be counted
		conn := must(tls.Dial("tcp", address, c))
		defer conn.Close()
		conn.Write([]byte(http2.ClientPreface))
		framer := http2.NewFramer(conn, conn)
		framer.WriteSettings()
		for i := range uint32(streams) {
			framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 2*i + 1, BlockFragment: header.Bytes(), EndStream: true, EndHeaders: true})
		}
	}
	s.eventually("all queries are blocking", func() bool { return running("lictor/internal/view.(*localEntry).wait") >= connections*streams })
	each := 0
	for range 10 {
		if each = (stacks() - before) / (connections * streams); each <= 12<<10 {
			return
		}
	}
	t.Errorf("a blocking query uses %d bytes of stack", each)
}

// running counts the goroutines that have a function on their stack.
func running(function string) int {
	records := make([]runtime.StackRecord, 10_000)
	n, ok := runtime.GoroutineProfile(records)
	if !ok {
		return 0
	}
	count := 0
	for _, r := range records[:n] {
		for frames, more := runtime.CallersFrames(r.Stack()), true; more; {
			var f runtime.Frame
			if f, more = frames.Next(); f.Function == function {
				count++
				break
			}
		}
	}
	return count
}

func stacks() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.StackInuse)
}
