// Package scanload is a busy application: its workers scan all health checks, each time with a new filter, so no result is cached.
package scanload

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	instancesPerNode = 10
	nodesPerTxn      = 6 // a transaction has at most 128 operations
)

// A Catalog is a set of registered nodes. Each has ten instances with one check each.
type Catalog struct {
	nodes int
	scans atomic.Int64 // makes each filter unique
}

// Register adds the nodes to the catalog.
func Register(api *proccluster.API, nodes int) (*Catalog, error) {
	for first := 0; first < nodes; first += nodesPerTxn {
		var ops []string
		for n := first; n < min(first+nodesPerTxn, nodes); n++ {
			ops = append(ops, fmt.Sprintf(`{"Node": {"Verb": "set", "Node": {"Node": "scan-%d", "Address": "127.0.9.1"}}}`, n))
			for i := range instancesPerNode {
				ops = append(ops, fmt.Sprintf(`{"Service": {"Verb": "set", "Node": "scan-%[1]d", "Service": {"ID": %[2]q, "Service": %[2]q}}},
					{"Check": {"Verb": "set", "Check": {"Node": "scan-%[1]d", "CheckID": %[2]q, "Name": "ok", "ServiceID": %[2]q, "Status": "passing"}}}`,
					n, fmt.Sprintf("scanned-%d-%d", n%20, i)))
			}
		}
		if err := api.Call("PUT", "/v1/txn", "["+strings.Join(ops, ",")+"]", nil); err != nil {
			return nil, err
		}
	}
	return &Catalog{nodes: nodes}, nil
}

// scan selects the checks of one node, and verifies that none is missing.
func (c *Catalog) scan(api *proccluster.API) error {
	n := c.scans.Add(1)
	filter := fmt.Sprintf(`Node == "scan-%d" and Name != "%d"`, n%int64(c.nodes), n)
	var checks []struct{}
	if err := api.Call("GET", "/v1/health/state/any?filter="+url.QueryEscape(filter), nil, &checks); err != nil {
		return err
	}
	if len(checks) != instancesPerNode {
		return fmt.Errorf("the filter %s selected %d checks, want %d", filter, len(checks), instancesPerNode)
	}
	return nil
}

// A Result counts the scans of all workers.
type Result struct {
	Succeeded, Failed int
	FirstError        error
	Elapsed           time.Duration // until the last response
}

// Rate returns the successful scans per second.
func (r Result) Rate() float64 { return float64(r.Succeeded) / r.Elapsed.Seconds() }

// Start runs workers that scan without a pause, on connections of their own. stop waits for the scans in flight, and is idempotent.
func (c *Catalog) Start(api *proccluster.API, workers int) (stop func() Result) {
	transport := api.HTTP.Transport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost, transport.MaxConnsPerHost = workers, workers
	own := *api
	own.HTTP = &http.Client{Transport: transport, Timeout: api.HTTP.Timeout}
	var (
		running sync.WaitGroup
		stopped atomic.Bool
		mu      sync.Mutex // guards result
		result  Result
	)
	started := time.Now()
	for range workers {
		running.Go(func() {
			for !stopped.Load() {
				err := c.scan(&own)
				mu.Lock()
				if err == nil {
					result.Succeeded++
				} else {
					result.Failed++
					result.FirstError = cmp.Or(result.FirstError, err)
				}
				mu.Unlock()
			}
		})
	}
	return sync.OnceValue(func() Result {
		stopped.Store(true)
		running.Wait()
		result.Elapsed = time.Since(started)
		transport.CloseIdleConnections()
		return result
	})
}
