package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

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

// getJSON is Client.Get for a caller that needs the headers. It closes the body.
func getJSON(ctx context.Context, cl *apiclient.Client, path string, out any) (*http.Response, error) {
	res, err := cl.Do(ctx, apiclient.Request{Method: http.MethodGet, Path: path})
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if err := json.NewDecoder(res.Body).Decode(out); err != nil {
		return nil, fmt.Errorf("invalid response from %s: %w", path, err)
	}
	return res, nil
}

// hasStatus reports whether err is a response with this status code.
func hasStatus(err error, code int) bool {
	status, ok := errors.AsType[*apiclient.Status](err)
	return ok && status.Code == code
}

// mayFilterSilently reports whether ACLs may have hidden results without saying so, as they do from a request without a token.
func mayFilterSilently(cl *apiclient.Client) bool { return cl.Token() == "" && cl.SawDefaultDeny() }
