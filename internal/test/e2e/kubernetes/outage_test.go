//go:build e2e && linux

package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestClientsAndLossOfAllPods(t *testing.T) {
	r := newRelease(t, "outage")
	r.allowHostPorts(t)
	r.install(t, "--set=client.enabled=true")
	r.waitForClients(t)
	r.keepsRegistrationsOverUpgrade(t)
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

// keepsRegistrationsOverUpgrade registers a service with a client agent, and replaces the agents' pods.
func (r *release) keepsRegistrationsOverUpgrade(t *testing.T) {
	old, err := r.pods("lictor-client")
	must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(r.secrets(t)["lictor-tls"]["ca.crt"])
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "localhost"}, DisableKeepAlives: true}
	agentIn := func(p pod) *api.Agent {
		return newClient(t, api.Config{Address: "https://" + p.Status.PodIP + ":8501", Token: r.config.Token, HttpClient: &http.Client{Transport: transport}}).Agent()
	}
	must(t, agentIn(old[0]).ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: 80}))

	r.helm(t, "upgrade", "--set=client.enabled=true,client.podAnnotations.changed=yes", "--wait")
	waitFor(t, "the service on the new pod", func() error {
		clients, err := r.pods("lictor-client")
		if err != nil {
			return err
		}
		for _, p := range clients {
			if containsPod(old, p) {
				return fmt.Errorf("%s has not been replaced", p.Metadata.Name)
			}
		}
		for _, p := range clients {
			if p.Spec.NodeName == old[0].Spec.NodeName && p.ready() {
				_, _, err := agentIn(p).Service("web", nil)
				return err
			}
		}
		return fmt.Errorf("no client agent is ready on %s", old[0].Spec.NodeName)
	})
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
