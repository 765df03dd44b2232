// Package fanout sends a request to several servers in parallel.
package fanout

import "sync"

// Call runs call for every server at once, and waits for all of them. The replies and errors are in the order of servers. The
// caller limits the time, with the context that call uses.
func Call[S, R any](servers []S, call func(S) (R, error)) ([]R, []error) {
	replies, errs := make([]R, len(servers)), make([]error, len(servers))
	var calls sync.WaitGroup
	for i, server := range servers {
		calls.Go(func() { replies[i], errs[i] = call(server) })
	}
	calls.Wait()
	return replies, errs
}
