//go:build !race

package agent

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// TestAllocationsPerRequest keeps a new feature from adding cost to every request unnoticed. It counts the heap allocations of a
// whole server, from socket to socket; the clients allocate nothing. The race detector changes the counts, so it excludes this file.
//
// To update a limit, run the test with -v, set it about 5% above the logged count, and give the reason for a rise in the commit.
// The counts of reads are exact. That of a write varies by a few with the timing of Raft's goroutines.
func TestAllocationsPerRequest(t *testing.T) {
	s := start(t, t.TempDir())
	s.put("/v1/kv/read", "value")
	s.put("/v1/agent/service/register", `{"Name":"web","Port":80}`)
	s.eventually("web is found by DNS", func() bool { return len(s.dig("web.service.consul.", dns.TypeA).Answer) == 1 })
	for _, c := range []struct {
		name    string
		request func()
		limit   float64
	}{
		{"KV read", s.repeatableHTTP("GET", "/v1/kv/read", ""), 29},
		{"KV write", s.repeatableHTTP("PUT", "/v1/kv/write", strings.Repeat("v", 128)), 97},
		{"health read", s.repeatableHTTP("GET", "/v1/health/service/web", ""), 31},
		{"DNS query", s.repeatableDNS("web.service.consul."), 9},
	} {
		// Background work and emptied pools only add allocations, so the cheapest batch is the cost of the request itself.
		count := math.Inf(1)
		for range 8 {
			count = min(count, testing.AllocsPerRun(25, c.request))
		}
		t.Logf("%s: %.0f allocations", c.name, count)
		if count > c.limit {
			t.Errorf("%s: %.0f allocations, over the limit of %.0f", c.name, count, c.limit)
		}
	}
}

// connectTo opens a connection that lasts until the test ends.
func (s *testAgent) connectTo(network string, addr net.Addr) net.Conn {
	conn, err := net.Dial(network, addr.String())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(3 * waitTimeout))
	return conn
}

// repeatableHTTP returns a function that sends a request and reads its response without allocating. The status must be 200.
func (s *testAgent) repeatableHTTP(method, path, body string) func() {
	conn := s.connectTo("tcp", s.HTTPAddrs()[0])
	request := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", method, path, conn.RemoteAddr(), len(body), body)
	response := bufio.NewReader(conn)
	readLine := func() []byte {
		line, err := response.ReadSlice('\n')
		if err != nil {
			s.t.Fatalf("%s %s: %v", method, path, err)
		}
		return bytes.TrimSpace(line)
	}
	return func() {
		if _, err := conn.Write(request); err != nil {
			s.t.Fatal(err)
		}
		if status := readLine(); string(status) != "HTTP/1.1 200 OK" {
			s.t.Fatalf("%s %s: %s", method, path, status)
		}
		length := -1
		for line := readLine(); len(line) > 0; line = readLine() {
			if value, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
				length, _ = strconv.Atoi(string(value))
			}
		}
		if _, err := response.Discard(length); err != nil {
			s.t.Fatalf("%s %s: body of length %d: %v", method, path, length, err)
		}
	}
}

// repeatableDNS returns a function that sends an A query over UDP and reads its response without allocating. It must have one answer.
func (s *testAgent) repeatableDNS(name string) func() {
	conn := s.connectTo("udp", s.DNSAddrs()[0])
	query, err := new(dns.Msg).SetQuestion(name, dns.TypeA).Pack()
	if err != nil {
		s.t.Fatal(err)
	}
	response := make([]byte, dns.MinMsgSize)
	return func() {
		if _, err := conn.Write(query); err != nil {
			s.t.Fatal(err)
		}
		const answerCount = 7 // offset of the low byte of ANCOUNT
		n, err := conn.Read(response)
		if err != nil || n <= answerCount || response[answerCount] != 1 {
			s.t.Fatalf("A %s: response %x, error %v", name, response[:n], err)
		}
	}
}
