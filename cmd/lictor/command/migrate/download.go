package migrate

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"lictor/cmd/lictor/client"
)

// downloadAttempts limits the downloads of one snapshot. Consul sometimes ends a successful response before the archive is complete.
const downloadAttempts = 3

// downloadSnapshot passes a snapshot archive to read, and starts over with a new snapshot if read fails.
func downloadSnapshot(ctx context.Context, cl *client.Client, query url.Values, read func(io.Reader) error) error {
	for attempt := 1; ; attempt++ {
		response, err := cl.Do(ctx, client.Request{Method: http.MethodGet, Path: "/v1/snapshot", Query: query})
		if err != nil {
			return err
		}
		err = read(response.Body)
		response.Body.Close()
		if err == nil || ctx.Err() != nil {
			return err
		}
		if attempt == downloadAttempts {
			return fmt.Errorf("failed to read the snapshot in %d attempts: %w", attempt, err)
		}
	}
}
