//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestClientsAndLossOfAllPods(t *testing.T) {
	r := newRelease(t, "outage")
	r.allowHostPorts(t)
	r.install(t, "--set=client.enabled=true")
	r.waitForClients(t)
	old := r.servers(t)
	writes := r.startWriter(t)

	// No server gets to shut down, and each returns at a new address.
	for _, p := range old {
		kube.kubelet.setDown(p, true)
	}
	r.kubectl(t, "", "delete", "pods", "--all", "--grace-period=1", "--wait=false")
	waitFor(t, "new pods", func() error { return r.allReplaced(old) })
	for _, p := range old {
		kube.kubelet.setDown(p, false)
	}
	r.waitForVoters(t)
	writes.verify(t)
	r.waitForClients(t)
}

// waitForClients waits until each node has a ready client agent that is in the catalog, at its pod's address, and passing.
func (r *release) waitForClients(t *testing.T) {
	t.Helper()
	waitFor(t, "the client agents", func() error {
		clients, err := r.pods("lictor-client")
		if err != nil {
			return err
		}
		for _, p := range clients {
			entries, _, err := r.lictor.Catalog().Nodes(&api.QueryOptions{Filter: fmt.Sprintf("Address == %q", p.Status.PodIP)})
			if err != nil {
				return err
			}
			if len(entries) != 1 || !p.ready() {
				return fmt.Errorf("%s has %d catalog nodes, and ready is %t", p.Metadata.Name, len(entries), p.ready())
			}
			checks, _, err := r.lictor.Health().Node(entries[0].Node, nil)
			if err != nil {
				return err
			}
			if len(checks) == 0 || checks.AggregatedStatus() != api.HealthPassing {
				return fmt.Errorf("node %s is not passing", entries[0].Node)
			}
		}
		return expect("client pods", len(clients), len(nodes))
	})
}
