package controller

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// rollOut replaces at most one outdated pod. It returns nil if all are up to date and ready.
func (c *controller) rollOut(ctx context.Context, servers []server) error {
	next, err := nextToReplace(servers)
	if next == nil {
		return err
	}
	options := metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &next.uid}}
	if next.running && !next.isolated {
		// The disruption budget serializes this with node drains.
		eviction := map[string]any{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": map[string]string{"name": next.name}, "deleteOptions": options}
		err = c.kube.call(ctx, http.MethodPost, "pods/"+next.name+"/eviction", eviction, nil)
	} else {
		// The budget would refuse if several pods are down or this one is isolated, and the update may be their fix.
		err = c.kube.call(ctx, http.MethodDelete, "pods/"+next.name, options, nil)
	}
	if err != nil {
		return err
	}
	c.log.Info("replacing outdated server pod", "pod", next.name)
	return fmt.Errorf("pod %s is being replaced", next.name)
}

// nextToReplace returns an outdated server that can stop without costing the quorum. Otherwise it returns why it must wait, or
// nil if the rollout is complete.
func nextToReplace(servers []server) (*server, error) {
	var down []error
	var outdated []*server
	peers := len(servers)
	for i, s := range slices.Backward(servers) {
		peers = max(peers, s.peers)
		if s.outdated {
			outdated = append(outdated, &servers[i])
		}
		if s.problem != nil {
			down = append(down, fmt.Errorf("pod %s is not ready: %w", s.name, s.problem))
		} else if !s.ready {
			down = append(down, fmt.Errorf("pod %s is not ready", s.name))
		}
	}
	// The kubelet restarts a crashed server, but its replacement would stay down like this one.
	if stuck := stuckUpdate(servers); stuck != nil && len(outdated) > 0 {
		return nil, fmt.Errorf("updated pod %s is not running, so no other pod is replaced", stuck.name)
	}
	ready, quorum := len(servers)-len(down), peers/2+1
	for _, s := range outdated {
		// A server that runs but is not ready may still be part of the majority.
		if !s.running || (!s.ready && ready >= quorum) {
			return s, nil
		}
	}
	if len(down) > 0 || len(outdated) == 0 {
		return nil, errors.Join(down...)
	}
	// A single server cannot be updated without an interruption.
	if peers > 1 && ready-1 < quorum {
		return nil, fmt.Errorf("raft has %d peers for %d pods, so a restart could lose the quorum: if departed servers remain, run \"lictor force-leave\"",
			peers, len(servers))
	}
	// Replacing the leader last causes only one election.
	follower := slices.IndexFunc(outdated, func(s *server) bool { return !s.leader })
	return outdated[max(follower, 0)], nil
}

// stuckUpdate returns an up-to-date pod, if there is one and none of them is running.
func stuckUpdate(servers []server) *server {
	var stuck *server
	for i, s := range servers {
		if s.outdated || s.uid == "" {
			continue
		}
		if s.running {
			return nil
		}
		stuck = &servers[i]
	}
	return stuck
}
