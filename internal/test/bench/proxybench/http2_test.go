//go:build bench && linux

package proxybench

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// BenchmarkHTTP2 measures the CPU of both proxies for small requests on one connection, with HTTP/2 on every hop.
// A GET is like that of BenchmarkRequests. A POST is like a unary gRPC call: its bodies have no length, and it ends with trailers.
func BenchmarkHTTP2(b *testing.B) {
	backend, agent := startBackend(b), startAgent(b)
	configure(b, agent, "http2")
	pairs := []pair{
		startHAProxy(b, agent, backend, haproxyConfig{name: "haproxy", mode: "http", bufferKiB: 16, inboundRules: haproxyRules, proto: " proto h2"}),
		startSidecars(b, agent, "http2", backend, newProfiler(b)),
	}
	for _, p := range pairs {
		proccluster.Eventually(b, p.name+" forwards requests", func() error {
			streams, err := p.connectHTTP2(b, http.MethodGet)
			streams.close()
			return err
		})
	}
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		totals := make([]struct{ requests, cpu float64 }, len(pairs))
		for round := range rounds { // interleaved, so that changing load affects all pairs
			for i, p := range pairs {
				streams, err := p.connectHTTP2(b, method)
				must(b, err)
				cpu := p.cpuSeconds()
				totals[i].requests += float64(streams.load(b, roundTime))
				totals[i].cpu += p.cpuSeconds() - cpu
				if round == rounds-1 && method == http.MethodGet {
					p.profiles.saveCPU(b, streams)
				}
				streams.close()
			}
		}
		for i, t := range totals {
			b.Run(method+"/"+pairs[i].name, func(b *testing.B) {
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(t.cpu/t.requests*1e6, "cpu-µs/req")
				b.ReportMetric(t.cpu/t.requests/(totals[0].cpu/totals[0].requests), "x-haproxy")
				b.ReportMetric(t.requests/(rounds*roundTime).Seconds(), "req/s")
			})
		}
	}
}

type stream struct {
	*http.ClientConn
	method string
}

// connectHTTP2 opens one connection for cpuConns concurrent streams, and makes a request on it.
func (p pair) connectHTTP2(b *testing.B, method string) (connections, error) {
	transport := &http.Transport{Protocols: new(http.Protocols), DisableCompression: true}
	transport.Protocols.SetUnencryptedHTTP2(true)
	conn, err := transport.NewClientConn(b.Context(), "http", p.addr)
	if err != nil {
		return nil, err
	}
	streams := make(connections, cpuConns)
	for i := range streams {
		streams[i] = stream{conn, method}
	}
	return streams, streams[0].roundTrip()
}

func (s stream) roundTrip() error {
	r, err := http.NewRequest(s.method, "http://api/api/items?id=1", nil)
	if err != nil {
		return err
	}
	r.Header = http.Header{"User-Agent": {"proxybench"}, "Accept": {"*/*"}}
	if s.method == http.MethodPost {
		r.Header["Content-Type"], r.Header["Te"] = []string{"application/grpc"}, []string{"trailers"}
		r.Body = io.NopCloser(strings.NewReader(body))
	}
	response, err := s.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return checkBody(response)
}
