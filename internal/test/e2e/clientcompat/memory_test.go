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

// largeReads are different queries for the same keys. Each response has 8.4 MB.
type largeReads struct {
	agent    *proccluster.Agent
	paths    []string
	checksum uint32
}

// The Helm chart's memory limits, in MiB.
const chartServerLimit, chartClientLimit = 1024, 256

// withMemoryLimits runs use at a server and at a client agent, and checks that both stay within their limits.
func withMemoryLimits(t *testing.T, reads, clientLimit int, use func(*testing.T, largeReads)) {
	c := proccluster.New(t, proccluster.Config{Servers: 1, Clients: 1, HCL: "performance { raft_multiplier = 1 }"})
	limits := map[*proccluster.Agent]int{c.Server(0): chartServerLimit, c.Client(0): clientLimit}
	for a, limit := range limits {
		a.Env = proccluster.Environ(fmt.Sprintf("GOMEMLIMIT=%dMiB", limit*9/10)) // as in a cgroup
	}
	c.Start()
	prefix := strings.Repeat("x", reads)
	values := storePrefix(t, c.Server(0), prefix, 12)
	var paths []string
	for i := range reads {
		paths = append(paths, "/v1/kv/"+prefix[i:]+"?recurse")
	}
	r, err := c.Server(0).Do(t.Context(), "GET", paths[0], "")
	proccluster.Must(t, cmp.Or(err, hasValues(r.Body, values...)))
	for i, role := range []string{atServer, atClient} {
		t.Run(role, func(t *testing.T) { use(t, largeReads{c.Agents()[i], paths, crc32.ChecksumIEEE([]byte(r.Body))}) })
	}
	for a, limit := range limits {
		u := a.Usage()
		peak := u.PeakMemory - (u.Memory - u.AnonymousMemory) // the kernel can drop the pages of the binary
		if t.Logf("%s: peak of %.0f MiB", a.Name, peak); peak == 0 || peak >= float64(limit) {
			t.Errorf("%s did not run within %d MiB", a.Name, limit)
		}
	}
}

// start sends all requests.
func (r largeReads) start(t *testing.T) (sockets []socket) {
	for _, path := range r.paths {
		s, err := send(r.agent, "GET", path, 0)
		proccluster.Must(t, err)
		t.Cleanup(func() { s.Close() })
		sockets = append(sockets, s)
	}
	return sockets
}

// Within the chart's limit these responses barely fit, so the last one could wait for a garbage collection.
func TestClientsAwaitAllHeadersFirst(t *testing.T) {
	t.Parallel()
	withMemoryLimits(t, 10, 2*chartClientLimit, func(t *testing.T, r largeReads) {
		var bodies []io.Reader
		for i, s := range r.start(t) {
			body, err := s.awaitHeader()
			if err != nil {
				t.Fatalf("header %d: %v", i+1, err)
			}
			bodies = append(bodies, body)
		}
		slow, finish := context.WithCancel(t.Context())
		finish()
		for _, body := range bodies {
			proccluster.Must(t, download(slow, body, r.checksum))
		}
	})
}

// The readers crawl for 20 s, during which the agent admits all that it has memory for.
func TestSlowReadersFitChartLimits(t *testing.T) {
	withMemoryLimits(t, 100, chartClientLimit, func(t *testing.T, r largeReads) {
		slow, finish := context.WithTimeout(t.Context(), 20*time.Second)
		defer finish()
		results := make(chan error, len(r.paths))
		for _, s := range r.start(t) {
			proccluster.Must(t, s.SetDeadline(time.Now().Add(3*time.Minute)))
			go func() {
				body, err := s.awaitHeader()
				if err == nil {
					err = download(slow, body, r.checksum)
				}
				results <- err
			}()
		}
		for range r.paths {
			proccluster.Must(t, <-results)
		}
	})
}
