package main

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"lictor/cmd/lictor/client"
	"lictor/internal/keypath"
)

// resolveKey returns the stored name for a key or prefix on the command line. As in Consul, a//b means a/b. If the
// literal name exists, it wins, so that such keys can still be read, updated and deleted.
func resolveKey(ctx context.Context, cl *client.Client, key string, prefix bool) (string, error) {
	clean := keypath.Clean(key)
	if clean == key || clean == "" {
		return key, nil
	}
	var query url.Values
	if prefix {
		query = url.Values{"keys": {""}, "separator": {"/"}}
	}
	err := cl.Get(ctx, "/v1/kv/"+key, query, nil)
	var status *client.Status
	switch {
	case err == nil:
		return key, nil
	case client.NotFound(err), errors.As(err, &status) && status.Code == http.StatusForbidden:
		return clean, nil
	}
	return "", failf("Error querying Consul agent: %w", err)
}

// widens reports whether cleaning a prefix selects a parent folder, as with "app/$UNSET/" or "app/x/..".
func widens(prefix string) bool {
	p := "/" + strings.TrimSuffix(prefix, "/") + "/"
	return prefix != "" && (strings.HasSuffix(p, "//") || strings.HasSuffix(p, "/./") || strings.Contains(p, "/../"))
}
