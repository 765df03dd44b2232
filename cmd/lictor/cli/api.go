package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/keypath"
)

// Send sends in as a JSON request body and decodes the response into out.
func Send(ctx context.Context, cl *apiclient.Client, method, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return cl.Call(ctx, apiclient.Request{Method: method, Path: path, Body: bytes.NewReader(body)}, out)
}

// ServerNode returns the node name of a healthy server in the client's datacenter, for creating sessions.
func ServerNode(ctx context.Context, cl *apiclient.Client, datacenter string) (string, error) {
	servers, _, err := cl.ServiceHealth(ctx, "consul", url.Values{"passing": {"1"}})
	if err != nil {
		return "", Failf("Failed to find a server of datacenter %s: %w", datacenter, err)
	}
	if len(servers) == 0 {
		return "", Failf("Datacenter %s has no healthy server", datacenter)
	}
	return servers[0].Node.Node, nil
}

// ResolveKey returns the stored name for a key or prefix on the command line. As in Consul, a//b means a/b. If the
// literal name exists, it wins, so that such keys can still be read, updated and deleted.
func ResolveKey(ctx context.Context, cl *apiclient.Client, key string, prefix bool) (string, error) {
	clean := keypath.Clean(key)
	if clean == key || clean == "" {
		return key, nil
	}
	var query url.Values
	if prefix {
		query = url.Values{"keys": {""}, "separator": {"/"}}
	}
	err := cl.Get(ctx, "/v1/kv/"+key, query, nil)
	var status *apiclient.Status
	switch {
	case err == nil:
		return key, nil
	case apiclient.NotFound(err), errors.As(err, &status) && status.Code == http.StatusForbidden:
		return clean, nil
	}
	return "", Failf("Error querying Consul agent: %w", err)
}
