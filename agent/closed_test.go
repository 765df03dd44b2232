package agent

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
)

// halfClose sends a request as nc -N does, and returns a function that reads the response.
func (r *aclAgent) halfClose(method, path, body string) func() (int, string) {
	conn, err := net.Dial("tcp", r.HTTPAddrs()[0].String())
	if err != nil {
		r.t.Fatal(err)
	}
	fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: localhost\r\nX-Consul-Token: %s\r\nContent-Length: %d\r\n\r\n%s", method, path, management, len(body), body)
	conn.(*net.TCPConn).CloseWrite()
	return func() (int, string) {
		defer conn.Close()
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			r.t.Fatal(err)
		}
		text, err := io.ReadAll(response.Body)
		if err != nil {
			r.t.Fatal(err)
		}
		return response.StatusCode, string(text)
	}
}

// The connections of a client that does not await responses reach their handlers in any order.
func TestClosedWritesKeepTheirOrder(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports a close before the request has been read")
	}
	s := newACLAgent(t)
	var writes, registrations int // that came last and succeeded; a stalled agent may drop some
	for range 20 {
		var responses []func() (int, string)
		for i := range 10 {
			responses = append(responses, s.halfClose("PUT", "/v1/kv/key", strings.Repeat("x", 1<<(18-2*i))))
		}
		responses = append(responses, s.halfClose("PUT", "/v1/agent/service/register", `{"Name": "web", "Port": 1}`))
		responses = append(responses, s.halfClose("PUT", "/v1/agent/service/register", `{"Name": "web", "Port": 2}`))
		status, _ := s.halfClose("PUT", "/v1/kv/key", "last")()
		var registered int
		for _, response := range responses {
			registered, _ = response()
		}
		if got := s.must("GET", "/v1/kv/key?raw", ""); status == http.StatusOK && got != "last" {
			t.Fatalf("an earlier write of %d bytes replaced the last one", len(got))
		}
		if got := s.must("GET", "/v1/agent/service/web", ""); registered == http.StatusOK && !strings.Contains(got, `"Port":2`) {
			t.Fatalf("an earlier registration replaced the last one: %s", got)
		}
		if status == http.StatusOK {
			writes++
		}
		if registered == http.StatusOK {
			registrations++
		}
	}
	if min(writes, registrations) < 10 {
		t.Errorf("the last write succeeded in %d of 20 rounds and the last registration in %d, want at least 10 each", writes, registrations)
	}
}

func TestUnreadResponseDelaysNoWrite(t *testing.T) {
	s := newACLAgent(t)
	for i := range 16 {
		s.must("PUT", fmt.Sprint("/v1/kv/tree/", i), strings.Repeat("x", 500_000))
	}
	response := s.halfClose("PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "key"}}, {"KV": {"Verb": "get-tree", "Key": "tree"}}]`)
	s.must("PUT", "/v1/kv/key", "later")
	if status, text := response(); status != http.StatusOK {
		t.Errorf("%d %.200s", status, text)
	}
}
