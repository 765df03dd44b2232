package migrate

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"lictor/internal/apiclient"
)

// downloadAttempts limits the downloads of one snapshot. A Consul server sometimes resets the connection after sending it, which
// truncates the archive or fails the request.
const downloadAttempts = 3

// downloadSnapshot passes a snapshot archive to read, and starts over with a new snapshot if the transfer fails.
func downloadSnapshot(ctx context.Context, cl *apiclient.Client, query url.Values, read func(io.Reader) error) error {
	for attempt := 1; ; attempt++ {
		response, err := cl.Do(ctx, apiclient.Request{Method: http.MethodGet, Path: "/v1/snapshot", Query: query})
		if err == nil {
			err = read(response.Body)
			response.Body.Close()
		} else if !apiclient.HasStatus(err, http.StatusInternalServerError) {
			return err
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		if attempt == downloadAttempts {
			return fmt.Errorf("failed to read the snapshot in %d attempts: %w", attempt, err)
		}
	}
}
