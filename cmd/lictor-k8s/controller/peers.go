package controller

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/types"

	"lictor/internal/apiclient"
)

// peersAnnotation holds a peerRecord. It is on the disruption budget, the one object of the chart that the controller updates anyway.
const peersAnnotation = "lictor/peers"

// A peerRecord identifies this release's servers. A name cannot: a replaced server has lost its name, and a server outside may have a similar one.
type peerRecord struct {
	Replicas int            // when the record was written
	Ordinals map[string]int // pod numbers by node ID
}

type raftPeer struct{ ID, Node string }

// maintainPeers removes the Raft peers of pods beyond the replicas and of replaced volumes, and adjusts autopilot's MinQuorum.
func (c *controller) maintainPeers(ctx context.Context, p *pass) error {
	i := slices.IndexFunc(p.servers, func(s server) bool { return s.voting })
	if i < 0 || p.credentials == nil {
		return nil
	}
	token := string(p.credentials[managementKey])
	api, err := c.connect(p.servers[i], token)
	if err != nil {
		return err
	}
	var b budget
	var raft struct{ Servers []raftPeer }
	if err := errors.Join(c.kube.get(ctx, c.budgetPath(), &b), api.Get(ctx, "/v1/operator/raft/configuration", nil, &raft)); err != nil {
		return err
	}
	var record peerRecord
	if json.Unmarshal([]byte(b.Metadata.Annotations[peersAnnotation]), &record) != nil || record.Ordinals == nil {
		record = peerRecord{Ordinals: map[string]int{}}
	}
	ids := c.readNodeIDs(ctx, p.servers, token)
	record.update(ids, raft.Servers)

	stale := record.stalePeers(p, ids, raft.Servers)
	var errs []error
	for _, peer := range stale {
		errs = append(errs, c.removePeer(ctx, api, peer, record.Ordinals[peer.ID] >= len(ids)))
	}
	if len(stale) == 0 && len(raft.Servers) > len(ids) {
		// The status is 429 if a server is unhealthy.
		p.peersHealthy = api.Get(ctx, "/v1/operator/autopilot/health", nil, nil) == nil
	}
	if err := updateMinQuorum(ctx, api, record.Replicas, len(ids)); err != nil {
		errs = append(errs, fmt.Errorf("update autopilot's MinQuorum: %w", err))
	} else {
		record.Replicas = len(ids)
	}
	data, err := json.Marshal(record)
	if err == nil && string(data) != b.Metadata.Annotations[peersAnnotation] {
		err = c.patchBudget(ctx, &b, map[string]any{"metadata": map[string]any{"annotations": map[string]string{peersAnnotation: string(data)}}})
	}
	return errors.Join(append(errs, err)...)
}

// readNodeIDs returns each pod's node ID, or "" if it is unknown. A pod keeps its volume, so it is queried only until it responds.
func (c *controller) readNodeIDs(ctx context.Context, servers []server, token string) []string {
	ids, cache := make([]string, len(servers)), map[types.UID]string{}
	for i, s := range servers {
		ids[i] = c.nodeIDs[s.uid]
		if ids[i] == "" && s.running && s.ip != "" {
			ids[i] = c.readNodeID(ctx, s, token)
		}
		cache[s.uid] = ids[i]
	}
	c.nodeIDs = cache
	return ids
}

// readNodeID returns "" on an error: a server that is still starting cannot resolve the token.
func (c *controller) readNodeID(ctx context.Context, s server, token string) string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var self struct {
		Config struct{ NodeID, NodeName string }
	}
	api, err := c.connect(s, token)
	if err != nil || api.Get(ctx, "/v1/agent/self", nil, &self) != nil || self.Config.NodeName != s.name {
		return ""
	}
	return self.Config.NodeID
}

// update adds the pods' node IDs, and drops the predecessors that are no longer peers.
func (r peerRecord) update(ids []string, peers []raftPeer) {
	for i, id := range ids {
		if id != "" {
			r.Ordinals[id] = i
		}
	}
	for id := range r.Ordinals {
		if r.isReplaced(id, ids) && !slices.ContainsFunc(peers, func(p raftPeer) bool { return p.ID == id }) {
			delete(r.Ordinals, id)
		}
	}
}

func (r peerRecord) isReplaced(id string, ids []string) bool {
	i := r.Ordinals[id]
	return i < len(ids) && ids[i] != "" && !slices.Contains(ids, id)
}

// stalePeers returns the peers that ran in this release's pods and no longer do. Removing them cannot cost the quorum.
func (r peerRecord) stalePeers(p *pass, ids []string, peers []raftPeer) []raftPeer {
	pods := 0
	for _, s := range p.servers {
		if s.uid != "" {
			pods++
		}
	}
	var stale []raftPeer
	for _, peer := range peers {
		i, ours := r.Ordinals[peer.ID]
		if !ours || (peer.Node != p.set.podName(i) && peer.Node != "(unknown)") {
			continue
		}
		// A surplus pod that still exists leaves by itself, and autopilot would add it again.
		if r.isReplaced(peer.ID, ids) || (i >= len(ids) && p.set.Status.Replicas <= pods) {
			stale = append(stale, peer)
		}
	}
	return stale
}

// removePeer also removes a surplus server from the gossip pool. The name of a replaced one belongs to its successor.
func (c *controller) removePeer(ctx context.Context, api *apiclient.Client, peer raftPeer, surplus bool) error {
	request := apiclient.Request{Method: http.MethodDelete, Path: "/v1/operator/raft/peer", Query: url.Values{"id": {peer.ID}}}
	if err := api.Call(ctx, request, nil); err != nil {
		return fmt.Errorf("remove Raft peer %s: %w", peer.ID, err)
	}
	c.log.Info("removed Raft peer", "id", peer.ID, "node", peer.Node)
	if !surplus || peer.Node == "(unknown)" {
		return nil
	}
	return api.Put(ctx, "/v1/agent/force-leave/"+peer.Node, nil, nil)
}

// updateMinQuorum follows a change of the replicas, because min_quorum only configures a new cluster. It keeps a value that an operator has set.
func updateMinQuorum(ctx context.Context, api *apiclient.Client, previous, replicas int) error {
	if previous == 0 || previous == replicas {
		return nil
	}
	const path = "/v1/operator/autopilot/configuration"
	var config map[string]json.RawMessage
	if err := api.Get(ctx, path, nil, &config); err != nil || string(config["MinQuorum"]) != strconv.Itoa(previous) {
		return err
	}
	config["MinQuorum"] = json.RawMessage(strconv.Itoa(replicas))
	body, err := json.Marshal(config)
	if err != nil {
		return err
	}
	request := apiclient.Request{Method: http.MethodPut, Path: path, Query: url.Values{"cas": {string(config["ModifyIndex"])}}, Body: bytes.NewReader(body)}
	var written bool
	if err := api.Call(ctx, request, &written); err != nil || written {
		return err
	}
	return errors.New("the configuration changed during the update")
}
