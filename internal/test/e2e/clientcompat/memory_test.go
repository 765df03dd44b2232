//go:build e2e && linux

package clientcompat

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// The Helm chart's memory limits, in MiB.
const chartServerLimit, chartClientLimit = 1024, 256

// largeReads are different queries for the same keys, which are all sent at once. Each response has 8.4 MB.
type largeReads struct {
	reads       int
	clientLimit int // MiB
	receive     func(ctx context.Context, sockets []socket, checksum uint32) error
}

// setup returns a client that also checks that both agents stay within their memory limits.
func (l largeReads) setup(t *testing.T, binary string) (*proccluster.Cluster, client) {
	c := proccluster.New(t, proccluster.Config{Servers: 1, Clients: 1, Binary: binary, HCL: fastElections})
	for a, limit := range map[*proccluster.Agent]int{c.Server(0): chartServerLimit, c.Client(0): l.clientLimit} {
		a.Env = proccluster.Environ(fmt.Sprintf("GOMEMLIMIT=%dMiB", limit*9/10)) // as in a cgroup
	}
	c.Start()
	prefix := strings.Repeat("x", l.reads)
	values := storePrefix(t, c.Server(0), prefix, 12)
	r, err := c.Server(0).Do(t.Context(), "GET", "/v1/kv/"+prefix+"?recurse", "")
	proccluster.Must(t, cmp.Or(err, hasValues(r.Body, values...)))
	return c, func(a *proccluster.Agent) error {
		var sockets []socket
		for i := range l.reads {
			s, err := send(a, "GET", "/v1/kv/"+prefix[i:]+"?recurse", 0)
			if err != nil {
				return err
			}
			defer s.Close()
			sockets = append(sockets, s)
		}
		err := l.receive(t.Context(), sockets, crc32.ChecksumIEEE([]byte(r.Body)))
		return cmp.Or(err, ranWithin(t, c.Server(0), chartServerLimit), ranWithin(t, c.Client(0), l.clientLimit))
	}
}

func ranWithin(t *testing.T, a *proccluster.Agent, limit int) error {
	u := a.Usage()
	peak := u.PeakMemory - (u.Memory - u.AnonymousMemory) // the kernel can drop the pages of the binary
	if t.Logf("%s: peak of %.0f MiB", a.Name, peak); peak == 0 || peak >= float64(limit) {
		return fmt.Errorf("%s did not run within %d MiB", a.Name, limit)
	}
	return nil
}

// Within the chart's limit these responses barely fit, so the last one could wait for a garbage collection.
var headersBeforeBodies = largeReads{reads: 10, clientLimit: 2 * chartClientLimit, receive: awaitHeadersFirst}.setup

func awaitHeadersFirst(ctx context.Context, sockets []socket, checksum uint32) (err error) {
	bodies := make([]io.Reader, len(sockets))
	for i, s := range sockets {
		if bodies[i], err = s.awaitHeaderWithin(45 * time.Second); err != nil {
			return fmt.Errorf("header %d: %w", i+1, err)
		}
	}
	slow, finish := context.WithCancel(ctx)
	finish()
	for _, body := range bodies {
		err = cmp.Or(err, download(slow, body, checksum))
	}
	return err
}

// crawl reads slowly for 20 s, during which the agent admits all that it has memory for.
func crawl(ctx context.Context, sockets []socket, checksum uint32) (err error) {
	slow, finish := context.WithTimeout(ctx, 20*time.Second)
	defer finish()
	results := make(chan error, len(sockets))
	for _, s := range sockets {
		go func() {
			body, err := s.awaitHeaderWithin(3 * time.Minute)
			if err == nil {
				err = download(slow, body, checksum)
			}
			results <- err
		}()
	}
	for range sockets {
		err = cmp.Or(err, <-results)
	}
	return err
}

func TestSlowReadersFitChartLimits(t *testing.T) {
	readers := largeReads{reads: 100, clientLimit: chartClientLimit, receive: crawl}
	proccluster.Must(t, setup(readers.setup).run(t, proccluster.Binary(), bothRoles...))
}
