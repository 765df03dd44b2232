//go:build e2e && linux

package clientcompat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// shortTimeouts retries a search with a timeout below the time of its evaluation. Only a cached result arrives in time.
func shortTimeouts(t *testing.T, server *proccluster.Agent) client {
	const attempts, pause = 60, 500 * time.Millisecond
	storeChecks(t, server, 3000)
	timeout := max(searchCost(t, server)/5, 30*time.Millisecond)
	return func(a *proccluster.Agent) error {
		s, err := newSearch(server)
		if err != nil {
			return err
		}
		for range attempts {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			r, err := a.Do(ctx, "GET", s.path(), "")
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) {
				return cmp.Or(err, s.check(r.Body))
			}
			time.Sleep(pause)
		}
		return fmt.Errorf("no retry succeeded in %d attempts of %s", attempts, timeout)
	}
}

// searchCost returns the server's CPU time for one search. Unlike the elapsed time, it does not grow with the machine's load.
func searchCost(t *testing.T, server *proccluster.Agent) time.Duration {
	s, err := newSearch(server)
	proccluster.Must(t, err)
	before := server.Usage().CPU
	proccluster.Must(t, server.Call("GET", s.path(), nil, nil))
	return server.Usage().CPU - before
}
