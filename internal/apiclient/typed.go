package apiclient

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
)

// getAs is Get for the typed reads, such as Self. Their types have only the fields that some command uses, and also accept Consul's
// responses. This package may not import the server's types, so TestTypedReadsMatchTheServer in cmd/lictor compares the two.
func getAs[T any](ctx context.Context, c *Client, path string, query url.Values) (T, error) {
	var value T
	err := c.Get(ctx, path, query, &value)
	return value, err
}

func decode(res *http.Response, path string, out any) error {
	if err := json.NewDecoder(res.Body).Decode(out); err != nil {
		return fmt.Errorf("invalid response from %s: %w", path, err)
	}
	return nil
}
