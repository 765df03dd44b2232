package apply

import (
	"context"

	"golang.org/x/sync/errgroup"

	"lictor/internal/apiclient"
)

// parallelReads limits the requests that readEach has in flight.
const parallelReads = 4

// readEach calls read for each item, a few at a time, and returns the first error.
func readEach[T any](ctx context.Context, items []T, read func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for _, item := range items {
		group.Go(func() error { return read(ctx, item) })
	}
	return group.Wait()
}

// mayFilterSilently reports whether ACLs may have hidden results without saying so, as they do from a request without a token.
func mayFilterSilently(cl *apiclient.Client) bool { return cl.Token() == "" && cl.SawDefaultDeny() }
