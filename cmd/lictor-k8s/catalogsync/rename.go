package catalogsync

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"lictor/internal/apiclient"
)

// RemovePreviousNode removes what a sync registered on the node previous, before it was configured with the node current. It reports
// whether nothing is left to do. It changes nothing until the sync has registered its Services on current, or while any sync holds
// a lock of previous. Instances of other clusters and other tools stay, and so does a node that has some.
func RemovePreviousNode(ctx context.Context, api *apiclient.Client, previous, current string) (done bool, err error) {
	a := &agent{client: api, timeout: readTimeout}
	successors, err := a.heldLocks(ctx, current)
	if err != nil || len(successors) != 1 || successors[0].Flags != registeredFlag {
		return false, err
	}
	successor := successors[0]
	cluster := strings.TrimPrefix(successor.Key, lockPrefix(current))
	holders, err := a.heldLocks(ctx, previous)
	if err != nil || len(holders) > 0 {
		return false, err
	}
	var found nodeServices
	read, err := a.get(ctx, "/v1/catalog/node-services/"+previous, "", &found)
	if err != nil || read.filtered {
		return false, err
	}
	if found.Node == nil {
		return true, nil
	}
	// The marker is removed last, because it keeps other clusters from claiming the node.
	var removals, last []op
	shared := found.Node.ID != "" || found.Node.Meta[metaSource] != "kubernetes"
	for _, i := range found.Services {
		removal := op{Service: &serviceOp{Verb: "delete-cas", Node: previous, Service: &instance{ID: i.ID, Service: i.Service, ModifyIndex: i.ModifyIndex}}}
		switch owned := i.Meta[metaCluster] == cluster; {
		case i.ID == markerName && !owned:
			return false, nil
		case i.ID == markerName:
			last = []op{removal, {Check: &checkOp{Verb: "delete", Check: check{Node: previous, CheckID: expiryName}}}}
		case owned:
			removals = append(removals, removal)
		default:
			shared = true
		}
	}
	if last != nil && !shared {
		last = append(last, op{Node: &nodeOp{Verb: "delete", Node: catalogNode{Node: previous}}})
	}
	guards := []op{
		{KV: &kvOp{Verb: "check-session", Key: successor.Key, Session: successor.Session}},
		{KV: &kvOp{Verb: "check-not-exists", Key: lockPrefix(previous) + cluster}},
	}
	for _, ops := range append(slices.Collect(slices.Chunk(removals, maxOps-len(guards))), last) {
		if err := a.transact(ctx, slices.Concat(guards, ops)...); err != nil {
			return false, err
		}
	}
	return true, nil
}

// heldLocks returns the locks that the syncs of any cluster hold for a node.
func (a *agent) heldLocks(ctx context.Context, node string) ([]lock, error) {
	var locks []lock
	err := a.client.Get(ctx, "/v1/kv/"+lockPrefix(node), url.Values{"recurse": {""}, "consistent": {""}}, &locks)
	if apiclient.NotFound(err) {
		return nil, nil
	}
	return slices.DeleteFunc(locks, func(l lock) bool { return l.Session == "" }), err
}
