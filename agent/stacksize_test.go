//go:build !race

package agent

import (
	"fmt"
	"net"
	"net/http"
	"runtime"
	"testing"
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
