//go:build e2e && linux

package kubernetes

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
)

// shareNodes lets five servers run on the three nodes.
const shareNodes = "--set=server.antiAffinity=preferred"

// The steps do not wait for the rollout that each change of the replicas starts, so they also overlap with it.
func TestScalingAndRollback(t *testing.T) {
	r := newRelease(t, "scaling")
	r.install(t, shareNodes)
	writes := r.startWriter(t)
	stopWatching := r.watchQuorum(t)
	scale := func(replicas int) {
		r.helm(t, "upgrade", shareNodes, fmt.Sprint("--set=server.replicas=", replicas))
	}
	waitForSize := func(replicas int) {
		r.waitForPeers(t, replicas)
		waitFor(t, "autopilot's MinQuorum", func() error {
			config, err := r.lictor.Operator().AutopilotGetConfiguration(nil)
			if err != nil {
				return err
			}
			return errors.Join(expect("MinQuorum", int(config.MinQuorum), replicas), expect("pods", len(r.servers(t)), replicas))
		})
		writes.waitForWrites(t, 5)
	}

	scale(5)
	waitForSize(5)
	_, err := kube.run("", "helm", "rollback", "lictor", "1", "--namespace="+r.namespace)
	must(t, err)
	waitForSize(3)
	stopWatching()
	writes.verify(t)
}

// Two of three servers are a majority, so they must leave Raft before they stop.
func TestScalingToOneAndOverOldVolumes(t *testing.T) {
	r := newRelease(t, "shrink")
	r.install(t)
	writes := r.startWriter(t)
	r.helm(t, "upgrade", "--set=server.replicas=1")
	waitFor(t, "the surplus pods to end", func() error { return expect("pods", len(r.servers(t)), 1) })
	r.waitForPeers(t, 1)
	writes.waitForWrites(t, 5)
	r.helm(t, "upgrade")
	r.waitForVoters(t)
	writes.verify(t)
}

func TestReplacedVolumeAndLossOfLeader(t *testing.T) {
	r := newRelease(t, "volume")
	// Autopilot would remove the predecessor eventually.
	const noCleanup = "--set=server.extraConfig.autopilot.cleanup_dead_servers=false"
	r.install(t, noCleanup)
	writes := r.startWriter(t)

	step(t, "replaced volume", func(t *testing.T) {
		old := r.servers(t)[2]
		r.kubectl(t, "", "delete", "pvc/data-lictor-2", "pod/lictor-2", "--wait=false")
		waitFor(t, "a new pod", func() error {
			servers := r.servers(t)
			return expect("replaced", len(servers) == 3 && !containsPod(servers, old), true)
		})
		r.waitForVoters(t)
		waitFor(t, "the budget to allow an eviction", func() error { return r.tryEviction("lictor-0") })
		writes.verify(t)
	})

	step(t, "no leader", func(t *testing.T) {
		servers := r.servers(t)
		r.kill(t, servers[1])
		r.kill(t, servers[2])
		waitFor(t, "the controller to block evictions", func() error { return r.expectMaxUnavailable(0) })
		if err := r.tryEviction("lictor-0"); !hasStatus(err, http.StatusTooManyRequests) {
			t.Errorf("eviction of the last server: got %v, want a refusal", err)
		}
		// Server-side apply fails on a field that another manager owns. The controller gives it up just after each change.
		waitFor(t, "an upgrade", func() error {
			manifests := r.helm(t, "template", noCleanup, "--show-only=templates/server.yaml")
			_, err := kube.run(manifests, "kubectl", "apply", "--server-side", "--field-manager=helm", "--dry-run=server", "--filename=-")
			return err
		})
		r.helm(t, "upgrade", noCleanup)
		waitFor(t, "the controller to block evictions again", func() error { return r.expectMaxUnavailable(0) })

		kube.kubelet.setDown(servers[1], false)
		kube.kubelet.setDown(servers[2], false)
		r.waitForVoters(t)
		waitFor(t, "the budget to allow an eviction", func() error { return r.tryEviction("lictor-0") })
	})
}

func (r *release) tryEviction(name string) error {
	return kube.create(r.path("pods/"+name+"/eviction?dryRun=All"), object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name}})
}

func (r *release) expectMaxUnavailable(want int) error {
	var budget struct{ Spec struct{ MaxUnavailable int } }
	err := kube.get("/apis/policy/v1/namespaces/"+r.namespace+"/poddisruptionbudgets/lictor", &budget)
	return errors.Join(err, expect("maxUnavailable", budget.Spec.MaxUnavailable, want))
}
