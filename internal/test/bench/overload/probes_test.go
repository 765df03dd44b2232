//go:build bench

package overload

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

// probeInterval is the time between requests of each probe.
const probeInterval = 10 * time.Millisecond

// newProbes returns functions that each send one normal request, by name. A probe is not safe for concurrent use.
func newProbes(server, client *proccluster.Agent) map[string]func() error {
	return map[string]func() error{
		"http":    httpProbe(&http.Transport{}, "http://"+server.Addr("http")),
		"https":   httpProbe(&http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}, "https://"+server.Addr("https")),
		"rpc":     httpProbe(&http.Transport{}, "http://"+client.Addr("http")),
		"dns":     dnsProbe("udp", server.Addr("dns")),
		"dns-tcp": dnsProbe("tcp", server.Addr("dns")),
	}
}

func httpProbe(transport *http.Transport, base string) func() error {
	client := &http.Client{Transport: transport, Timeout: 10 * time.Second}
	return func() error {
		resp, err := client.Get(base + "/v1/kv/well?consistent&raw")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if text, err := io.ReadAll(resp.Body); err != nil || !bytes.Equal(text, []byte("yes")) {
			return fmt.Errorf("%d %q: %w", resp.StatusCode, text, err)
		}
		return nil
	}
}

func dnsProbe(network, address string) func() error {
	query := new(dns.Msg).SetQuestion("server.node.consul.", dns.TypeA)
	client := &dns.Client{Net: network, Timeout: 10 * time.Second}
	var udpConn *dns.Conn // reused between queries
	return func() error {
		conn := udpConn
		if conn == nil {
			dialled, err := client.Dial(address)
			if err != nil {
				return err
			}
			if conn = dialled; network == "udp" {
				udpConn = conn
			} else {
				defer conn.Close()
			}
		}
		resp, _, err := client.ExchangeWithConn(query, conn)
		if err != nil {
			udpConn = nil // a late response must not be read by the next query
			return errors.Join(err, conn.Close())
		}
		if len(resp.Answer) == 0 {
			return errors.New("DNS response has no records")
		}
		return nil
	}
}

// A probeResults holds request latencies by probe name, and the errors of failed requests.
type probeResults struct {
	latencies map[string][]time.Duration
	failed    []error
}

func newProbeResults() *probeResults { return &probeResults{latencies: map[string][]time.Duration{}} }

// collect runs all probes concurrently until ctx is canceled and records their results.
func (r *probeResults) collect(ctx context.Context, probes map[string]func() error) {
	var mu sync.Mutex // guards r
	var wg sync.WaitGroup
	for name, probe := range probes {
		wg.Go(func() {
			ticker := time.NewTicker(probeInterval)
			defer ticker.Stop()
			for {
				select {
				case <-ctx.Done():
					return
				case <-ticker.C:
				}
				start := time.Now()
				err := probe()
				latency := time.Since(start)
				mu.Lock()
				r.latencies[name] = append(r.latencies[name], latency)
				if err != nil {
					r.failed = append(r.failed, fmt.Errorf("%s probe failed after %v: %w", name, latency, err))
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
}

// quantile returns the q-quantile of the latencies of the named probes, or of all probes if none is named.
func (r *probeResults) quantile(q float64, probes ...string) time.Duration {
	var merged []time.Duration
	for name, latencies := range r.latencies {
		if len(probes) == 0 || slices.Contains(probes, name) {
			merged = append(merged, latencies...)
		}
	}
	if len(merged) == 0 {
		return 0
	}
	slices.Sort(merged)
	return merged[int(q*float64(len(merged)-1))]
}
