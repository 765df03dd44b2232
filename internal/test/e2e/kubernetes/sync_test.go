//go:build e2e && linux

package kubernetes

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"
)

// syncTest runs the sync with the chart's RBAC rules and ACL token.
type syncTest struct {
	*release
	// The pods of stable never change. Each subtest leaves all pods of changing ready.
	stable, changing *application
}

func TestSync(t *testing.T) {
	r := newRelease(t, "sync")
	r.install(t, "--set=sync.enabled=true,sync.replicas=2,dns.clusterIP="+lictorDNSIP)
	s := syncTest{r, r.newApplication(t, "stable", "10.246.1"), r.newApplication(t, "changing", "10.246.2")}

	verifyStable := s.watchStable(t)
	step(t, "zones", s.testZones)
	step(t, "CoreDNS forwards", s.testCoreDNS)
	step(t, "unready pod", s.testFollowsReadiness)
	step(t, "terminating pod and deleted Service", s.testRemoval)
	step(t, "invalid annotation", s.testInvalidAnnotation)
	step(t, "no sync runs", s.testNoSyncRuns)
	step(t, "sync is killed", s.testSyncKilled)
	step(t, "Lictor leader is killed", s.testLictorLeaderKilled)
	step(t, "API server is killed", s.testAPIServerKilled)
	verifyStable()
}

func (s syncTest) instances(t *testing.T, a *application) (entries []*api.ServiceEntry) {
	t.Helper()
	must(t, retry(pollInterval, func() (err error) {
		entries, _, err = s.lictor.Health().Service(a.catalogName(), "k8s", true, &api.QueryOptions{RequireConsistent: true})
		return err
	}))
	return entries
}

func (s syncTest) testZones(t *testing.T) {
	entries := s.instances(t, s.stable)
	must(t, expect("instances", len(entries), len(nodes)))
	for _, entry := range entries {
		instance := entry.Service
		zone := nodes[slices.Index(s.stable.ips, instance.Address)].zone
		if instance.Port != 8080 || instance.Locality == nil || *instance.Locality != (api.Locality{Region: region, Zone: zone}) {
			t.Errorf("%s has port %d and locality %+v, want 8080 in %s, %s", instance.ID, instance.Port, instance.Locality, region, zone)
		}
	}
}

func (s syncTest) testCoreDNS(t *testing.T) {
	a := *s.stable
	a.resolver = newResolver(hostIP)
	a.waitForDNS(t, "a query through CoreDNS", a.ips...)
}

func (s syncTest) testFollowsReadiness(t *testing.T) {
	s.changing.setReady(t, 0, false)
	s.changing.waitForDNS(t, "an unready pod", s.changing.ips[1:]...)
	s.changing.setReady(t, 0, true)
	s.changing.waitForDNS(t, "a ready pod", s.changing.ips...)
}

func (s syncTest) testRemoval(t *testing.T) {
	a := s.newApplication(t, "removed", "10.246.3")
	// The pod stays terminating, and passes its readiness probe.
	must(t, kube.delete(s.path("pods/"+a.podName(0)), nil))
	a.waitForDNS(t, "a terminating pod", a.ips[1:]...)
	must(t, kube.delete(s.path("services/"+a.name), nil))
	a.waitForDNS(t, "a deleted Service")
}

func (s syncTest) testInvalidAnnotation(t *testing.T) {
	must(t, kube.create(s.path("services"), object{
		"metadata": object{"name": "invalid", "annotations": object{"consul.hashicorp.com/service-weight": "heavy"}},
		"spec":     object{"ports": []object{{"port": 80}}},
	}))
	waitFor(t, "the Event", func() error {
		events, err := list[object](kube.apiClient, s.path("events?fieldSelector=involvedObject.name=invalid,reason=InvalidAnnotation,type=Warning"))
		return errors.Join(err, expect("found", len(events) > 0, true))
	})
	s.testFollowsReadiness(t)
}

// watchStable queries DNS continuously, and fails the test on an answer that lacks a pod. A query may fail while a server is down.
// The returned function also compares Raft indexes, which show a change too short for the queries to see.
func (s syncTest) watchStable(t *testing.T) (verify func()) {
	indexes := func() (all []string) {
		for _, entry := range s.instances(t, s.stable) {
			for _, check := range entry.Checks {
				all = append(all, fmt.Sprint(entry.Service.ID, " ", entry.Service.ModifyIndex, " ", check.CheckID, " ", check.ModifyIndex))
			}
		}
		return all
	}
	before := indexes()
	var answers, wrong, failed int
	stop := repeat(t, pollInterval/5, func() {
		got, err := s.stable.lookUp()
		if err != nil {
			failed++
			return
		}
		answers++
		if !sameElements(got, s.stable.ips) {
			wrong++
		}
	})
	return func() {
		stop()
		t.Logf("%d DNS queries were answered, and %d failed", answers, failed)
		if wrong > 0 || answers == 0 {
			t.Errorf("%d of %d DNS answers were not exactly the healthy pods", wrong, answers)
		}
		after := indexes()
		if len(before) == 0 || !sameElements(before, after) {
			t.Errorf("unchanged instances were rewritten:\nbefore %q\nafter  %q", before, after)
		}
	}
}
