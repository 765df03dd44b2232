package agent

import (
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"
)

// A program that creates a client for each request, and closes none, does not lock out its address.
func TestIdleConnectionsLeaveRoom(t *testing.T) {
	const limit = 3
	v := newTestCerts(t)
	s, https := startSecure(t, v, `limits { http_max_conns_per_client = 3 } http_config { response_headers { connection = "keep-alive" } }`)
	for url, proto := range map[string]int{"http://" + s.HTTPAddrs()[0].String(): 1, "https://" + https: 2} {
		s.eventually("all connections are closed", func() bool { return len(s.conns.Counts()) == 0 })
		get := func(transport *http.Transport, path string) *http.Response {
			t.Helper()
			resp, err := (&http.Client{Transport: transport, Timeout: waitTimeout}).Get(url + path)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { resp.Body.Close() })
			return resp
		}
		var transports []*http.Transport
		client := func() *http.Transport {
			transports = append(transports, &http.Transport{TLSClientConfig: v.client("cli").Clone(), ForceAttemptHTTP2: true})
			return transports[len(transports)-1]
		}
		for i := range 4 * limit {
			resp := get(client(), "/v1/status/leader")
			io.Copy(io.Discard, resp.Body)
			if beyond := i >= limit; resp.StatusCode != http.StatusOK || resp.Close != beyond || resp.ProtoMajor != map[bool]int{false: proto, true: 1}[beyond] {
				t.Fatalf("%s, client %d: got %s %s, close = %t", url, i+1, resp.Proto, resp.Status, resp.Close)
			}
			s.eventually("only the connections below the limit stay", func() bool { return s.conns.Counts()["127.0.0.1"] == min(i+1, limit) })
		}

		var streams []*http.Response
		for _, transport := range transports[:limit] {
			resp := get(transport, "/v1/agent/monitor")
			if streams = append(streams, resp); resp.StatusCode != http.StatusOK || resp.Close {
				t.Fatalf("%s: an idle connection was not reused: %s, close = %t", url, resp.Status, resp.Close)
			}
		}
		if proto == 2 { // the client offers HTTP/2, and must still be able to read the refusal
			config := v.client("cli").Clone()
			config.NextProtos = []string{"h2", "http/1.1"}
			conn := must(tls.Dial("tcp", https, config))
			text, _ := io.ReadAll(conn)
			if conn.Close(); !strings.HasPrefix(string(text), "HTTP/1.1 429 ") || conn.ConnectionState().NegotiatedProtocol != "http/1.1" {
				t.Errorf("all are busy: got %q over %q", text, conn.ConnectionState().NegotiatedProtocol)
			}
		}
		for _, resp := range streams {
			resp.Body.Close()
		}
		s.eventually("the clients have closed", func() bool {
			for _, transport := range transports {
				transport.CloseIdleConnections()
			}
			return len(s.conns.Counts()) == 0
		})
	}
	if log := s.log.String(); strings.Count(log, "leaks idle connections") != 1 || !strings.Contains(log, "from=127.0.0.1 limit=3") {
		t.Errorf("the log does not name the address once:\n%s", log)
	}
}
