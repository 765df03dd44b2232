package controller

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"lictor/cmd/lictor-k8s/catalogsync"
	"lictor/internal/apiclient"
)

// removeRenamedSyncNodes records each sync.nodeName of this release in the KV store, and removes the instances of the earlier ones.
func (c *controller) removeRenamedSyncNodes(ctx context.Context, p *pass) error {
	current := syncNode(c.Policies["sync"])
	i := slices.IndexFunc(p.servers, func(s server) bool { return s.voting })
	if current == "" || i < 0 || p.credentials == nil {
		return nil
	}
	api, err := c.connect(p.servers[i], string(p.credentials[managementKey]))
	if err != nil {
		return err
	}
	prefix := "lictor-k8s/releases/" + c.kube.namespace + "/" + c.StatefulSet + "/sync-nodes/"
	nodes, err := recordSyncNode(ctx, api, prefix, current)
	if err != nil {
		return fmt.Errorf("record the sync's node: %w", err)
	}
	var errs []error
	for _, node := range nodes {
		if node == current {
			continue
		}
		done, err := catalogsync.RemovePreviousNode(ctx, api, node, current)
		if done {
			c.log.Info("removed the sync's instances from its previous node", "node", node)
			err = api.Call(ctx, apiclient.Request{Method: http.MethodDelete, Path: "/v1/kv/" + prefix + node}, nil)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("remove the previous node %s: %w", node, err))
		}
	}
	return errors.Join(errs...)
}

// recordSyncNode adds the current node to the keys under prefix. It returns all recorded nodes.
func recordSyncNode(ctx context.Context, api *apiclient.Client, prefix, current string) ([]string, error) {
	var nodes []string
	if err := api.Get(ctx, "/v1/kv/"+prefix, url.Values{"keys": {""}}, &nodes); err != nil && !apiclient.NotFound(err) {
		return nil, err
	}
	for i, key := range nodes {
		nodes[i] = strings.TrimPrefix(key, prefix)
	}
	if slices.Contains(nodes, current) {
		return nodes, nil
	}
	return append(nodes, current), api.Put(ctx, "/v1/kv/"+prefix+current, nil, nil)
}

// syncNode returns the node of a sync policy that the chart wrote, or "". It is in lower case, because node names ignore case.
func syncNode(rules []byte) string {
	var parsed struct{ Session map[string]json.RawMessage }
	if json.Unmarshal(rules, &parsed) == nil && len(parsed.Session) == 1 {
		for node := range parsed.Session {
			return strings.ToLower(node)
		}
	}
	return ""
}
