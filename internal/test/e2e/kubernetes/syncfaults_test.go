//go:build e2e && linux

package kubernetes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

// waitForSyncStatus waits for a status of the check that says whether the instances are being updated.
func (s syncTest) waitForSyncStatus(t *testing.T, want string) {
	t.Helper()
	waitFor(t, "the sync's check to be "+want, func() error {
		checks, _, err := s.lictor.Health().Checks("lictor-k8s-sync", nil)
		if err != nil {
			return err
		}
		return errors.Join(expect("checks", len(checks), 1), expect("status", checks.AggregatedStatus(), want))
	})
}

func (s syncTest) testNoSyncRuns(t *testing.T) {
	s.waitForSyncStatus(t, api.HealthPassing)
	s.kubectl(t, "", "scale", "deployment/lictor-sync", "--replicas=0")
	waitFor(t, "the sync's pods to end", func() error {
		pods, err := s.pods("lictor-sync")
		return errors.Join(err, expect("pods", len(pods), 0))
	})
	s.waitForSyncStatus(t, api.HealthCritical)
	s.changing.setReady(t, 0, false)
	s.changing.waitForDNS(t, "a stopped sync", s.changing.ips...)

	s.kubectl(t, "", "scale", "deployment/lictor-sync", "--replicas=2")
	s.changing.waitForDNS(t, "a restarted sync", s.changing.ips[1:]...)
	s.waitForSyncStatus(t, api.HealthPassing)
	s.testFollowsReadiness(t)
}

func (s syncTest) testSyncKilled(t *testing.T) {
	var leader pod
	waitFor(t, "a leading sync", func() error {
		locks, _, kvErr := s.lictor.KV().List("lictor-k8s/sync/", nil)
		pods, podsErr := s.pods("lictor-sync")
		for _, leader = range pods {
			holds := func(lock *api.KVPair) bool {
				return lock.Session != "" && strings.HasPrefix(string(lock.Value), leader.Metadata.Name)
			}
			if slices.ContainsFunc(locks, holds) {
				return nil
			}
		}
		return errors.Join(errors.New("no pod holds the lock"), kvErr, podsErr)
	})
	s.kill(t, leader)
	s.testFollowsReadiness(t)
	kube.kubelet.setDown(leader, false)
}

func (s syncTest) testLictorLeaderKilled(t *testing.T) {
	var leader pod
	waitFor(t, "a Raft leader", func() error {
		address, err := s.lictor.Status().Leader()
		for _, leader = range s.servers(t) {
			if address == leader.Status.PodIP+":8300" {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("no pod has the leader's address %q", address))
	})
	s.kill(t, leader)
	s.testFollowsReadiness(t)
	kube.kubelet.setDown(leader, false)
	s.waitForVoters(t)
}

// This waits for the other tests to end, because helm and kubectl do not retry.
func (s syncTest) testAPIServerKilled(t *testing.T) {
	kube.apiInUse.RUnlock()
	defer kube.apiInUse.RLock()
	kube.apiInUse.Lock()
	defer kube.apiInUse.Unlock()

	syncs, err := s.pods("lictor-sync")
	must(t, err)
	kube.killAPIServer()
	must(t, kube.restartAPIServer())
	s.testFollowsReadiness(t)

	// A sync that starts during an outage cannot list anything, and must not take that for an empty cluster.
	kube.killAPIServer()
	for _, p := range syncs {
		kube.kubelet.setDown(p, true)
	}
	s.waitForSyncListeners(t, syncs, 0)
	for _, p := range syncs {
		kube.kubelet.setDown(p, false)
	}
	s.waitForSyncListeners(t, syncs, len(syncs))
	s.waitForSyncStatus(t, api.HealthCritical)

	must(t, kube.restartAPIServer())
	s.testFollowsReadiness(t)
	s.waitForSyncStatus(t, api.HealthPassing)
}

// waitForSyncListeners waits until the given number of the pods answer their liveness probe. It does not need the API server.
func (s syncTest) waitForSyncListeners(t *testing.T, pods []pod, want int) {
	t.Helper()
	waitFor(t, fmt.Sprint(want, " running syncs"), func() error {
		running := 0
		for _, p := range pods {
			if probeHTTP(t.Context(), "http://"+p.Status.PodIP+":8080/health/live") == nil {
				running++
			}
		}
		return expect("running", running, want)
	})
}
