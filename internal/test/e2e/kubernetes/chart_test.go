//go:build e2e && linux

package kubernetes

import (
	"reflect"
	"slices"
	"testing"

	"github.com/google/uuid"
)

// changeServers is an argument for `helm upgrade` that makes every server pod outdated.
const changeServers = "--set=server.podAnnotations.revision=second"

func TestChart(t *testing.T) {
	r := newRelease(t, "chart")
	r.install(t)
	t.Run("ACLs", r.testACLs)
	t.Run("TLS", r.testTLS)
	t.Run("gossip encryption", r.testGossipEncryption)
	t.Run("token rotation", r.testTokenRotation)
	t.Run("upgrade under writes", r.testUpgrade)
}

func (r *release) testUpgrade(t *testing.T) {
	secrets, old := r.secrets(t), r.servers(t)
	writes := r.startWriter(t)
	r.watchQuorum(t)

	r.helm(t, "upgrade", changeServers, "--wait")
	if err := r.allReplaced(old); err != nil {
		t.Errorf("helm upgrade --wait returned before the rollout ended: %v", err)
	}
	r.waitForVoters(t)
	writes.verify(t)
	if !reflect.DeepEqual(secrets, r.secrets(t)) {
		t.Error("the upgrade changed the Secrets")
	}
}

// A StatefulSet's own rolling update starts with the last pod, even while the first is down.
func TestRolloutWithOnePodDown(t *testing.T) {
	r := newRelease(t, "degraded")
	r.install(t)
	old := r.servers(t)
	writes := r.startWriter(t)
	r.watchQuorum(t)

	r.kill(t, old[0])
	r.helm(t, "upgrade", changeServers)
	waitFor(t, "the replacement of that pod", func() error { return expect("exists", containsPod(r.servers(t), old[0]), false) })
	// These writes take at least five seconds, in which a faulty rollout would move on.
	writes.waitForWrites(t, 50)
	for _, p := range old[1:] {
		if !containsPod(r.servers(t), p) {
			t.Fatalf("%s was replaced while another server was down", p.Metadata.Name)
		}
	}

	kube.kubelet.setDown(old[0], false)
	waitFor(t, "the rollout", func() error { return r.allReplaced(old) })
	r.waitForVoters(t)
	writes.verify(t)
}

// The upgrade brings a configuration with which the servers cannot start. The release uses an existing Secret.
func TestRollbackAndReinstall(t *testing.T) {
	r := newRelease(t, "rollback")
	own := object{"gossip-key": newGossipKey(), "management-token": uuid.NewString(), "recovery-token": uuid.NewString()}
	must(t, kube.create(r.path("secrets"), object{"metadata": object{"name": "own"}, "stringData": own}))
	const useSecret = "--set=secrets.existingSecret=own"
	r.install(t, useSecret)
	must(t, expect[any]("management token", r.config.Token, own["management-token"]))
	secrets, old := r.secrets(t), r.servers(t)
	writes := r.startWriter(t)
	stopWatching := r.watchQuorum(t)

	r.helm(t, "upgrade", useSecret, "--set=server.extraConfig.no_such_key=true")
	waitFor(t, "a server that keeps crashing", func() error {
		crashes := func(p pod) bool { return !containsPod(old, p) && p.restarts() >= 3 }
		return expect("found", slices.ContainsFunc(r.servers(t), crashes), true)
	})
	_, err := kube.run("", "helm", "rollback", "lictor", "--namespace="+r.namespace, "--wait")
	must(t, err)
	r.waitForVoters(t)
	stopWatching()
	writes.verify(t)

	_, err = kube.run("", "helm", "uninstall", "lictor", "--namespace="+r.namespace, "--wait")
	must(t, err)
	waitFor(t, "the servers to end", func() error { return expect("pods", len(r.servers(t)), 0) })
	r.install(t, useSecret)
	writes.verifyStored(t)
	if !reflect.DeepEqual(secrets, r.secrets(t)) {
		t.Error("the reinstallation changed the Secrets")
	}
}
