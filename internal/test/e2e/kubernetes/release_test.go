//go:build e2e && linux

package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

// release is an installation of Lictor, named "lictor", in a Kubernetes namespace of its own.
type release struct {
	namespace string
	// lictor calls the HTTP API through the Service, with a management token.
	lictor *api.Client
	// config is the configuration of that client.
	config api.Config
}

// newRelease makes the test parallel, and creates a namespace that enforces the restricted Pod Security Standard.
func newRelease(t *testing.T, namespace string) *release {
	t.Parallel()
	kube.apiInUse.RLock()
	t.Cleanup(func() {
		if t.Failed() {
			state, err := kube.run("", "kubectl", "get", "pods,events", "--output=wide", "--field-selector=metadata.namespace="+namespace, "-A")
			t.Logf("pods and events (error %v):\n%s\n%s", err, state, tailLogs(kube.dir, namespace+"_"))
		}
		kube.apiInUse.RUnlock()
	})
	labels := object{"pod-security.kubernetes.io/enforce": "restricted", "pod-security.kubernetes.io/warn": "restricted"}
	must(t, kube.create("/api/v1/namespaces", object{"metadata": object{"name": namespace, "labels": labels}}))
	return &release{namespace: namespace}
}

// allowHostPorts lifts the Pod Security Standard, which the client agents' host port violates.
func (r *release) allowHostPorts(t *testing.T) {
	t.Helper()
	r.kubectl(t, "", "label", "namespace", r.namespace, "pod-security.kubernetes.io/enforce-", "pod-security.kubernetes.io/warn-")
}

func (r *release) path(resource string) string { return corePath(r.namespace, resource) }

func (r *release) kubectl(t *testing.T, input string, args ...string) {
	t.Helper()
	_, err := kube.run(input, "kubectl", append(args, "--namespace="+r.namespace)...)
	must(t, err)
}

// helm runs a command on the chart with testdata/values.yaml.
func (r *release) helm(t *testing.T, command string, args ...string) string {
	t.Helper()
	start := time.Now()
	chart := filepath.Join(repository, "dist/helm/lictor")
	values := filepath.Join(repository, "internal/test/e2e/kubernetes/testdata/values.yaml")
	common := []string{command, "lictor", chart, "--namespace=" + r.namespace, "--values=" + values, "--timeout=" + (2 * deadline).String()}
	out, err := kube.run("", "helm", append(common, args...)...)
	must(t, err)
	t.Logf("helm %s: %s", command, time.Since(start).Round(100*time.Millisecond))
	return out
}

// install installs the chart and connects to it.
func (r *release) install(t *testing.T, args ...string) {
	t.Helper()
	r.helm(t, "install", append(args, "--wait")...)
	r.useSecrets(t)
	r.waitForVoters(t)
}

// useSecrets sets the client up with the generated CA and management token.
func (r *release) useSecrets(t *testing.T) {
	t.Helper()
	secrets := r.secrets(t)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(secrets["lictor-tls"]["ca.crt"])
	token := string(secrets["lictor-credentials"]["management-token"])
	r.setClient(t, "https://"+r.clusterIP(t, "lictor")+":8501", token, &tls.Config{RootCAs: roots, ServerName: "server.dc1.consul"})
}

func (r *release) connect(t *testing.T, address, token string, tlsConfig *tls.Config) {
	t.Helper()
	r.setClient(t, address, token, tlsConfig)
	r.waitForVoters(t)
}

func (r *release) setClient(t *testing.T, address, token string, tlsConfig *tls.Config) {
	t.Helper()
	// Each request has its own connection, so that it goes to a pod that is ready now.
	client := &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{TLSClientConfig: tlsConfig, DisableKeepAlives: true}}
	r.config = api.Config{Address: address, Token: token, HttpClient: client}
	r.lictor = newClient(t, r.config)
}

func newClient(t *testing.T, config api.Config) *api.Client {
	t.Helper()
	client, err := api.NewClient(&config)
	must(t, err)
	return client
}

func (r *release) clusterIP(t *testing.T, name string) string {
	t.Helper()
	var s service
	must(t, kube.get(r.path("services/"+name), &s))
	return s.Spec.ClusterIP
}

// secrets returns the data of the Secrets by name, without Helm's own.
func (r *release) secrets(t *testing.T) map[string]files {
	t.Helper()
	secrets, err := list[secret](kube.apiClient, r.path("secrets?labelSelector=owner!=helm"))
	must(t, err)
	byName := map[string]files{}
	for _, s := range secrets {
		byName[s.Metadata.Name] = s.Data
	}
	return byName
}

// pods lists the pods with the given app.kubernetes.io/name, in the order of their names.
func (r *release) pods(name string) ([]pod, error) {
	return list[pod](kube.apiClient, r.path("pods?labelSelector=app.kubernetes.io/name="+name))
}

func (r *release) servers(t *testing.T) []pod {
	t.Helper()
	servers, err := r.pods("lictor")
	must(t, err)
	return servers
}

func (r *release) waitForVoters(t *testing.T) {
	t.Helper()
	r.waitForPeers(t, 3)
}

// waitForPeers waits until n pods are ready, and the Raft configuration has exactly their addresses, as voters.
func (r *release) waitForPeers(t *testing.T, n int) {
	t.Helper()
	waitFor(t, fmt.Sprint(n, " ready voters"), func() error {
		raft, err := r.lictor.Operator().RaftGetConfiguration(nil)
		if err != nil {
			return err
		}
		var voters, ready []string
		for _, server := range raft.Servers {
			if server.Voter {
				voters = append(voters, server.Address)
			}
		}
		for _, p := range r.servers(t) {
			if p.ready() {
				ready = append(ready, p.Status.PodIP+":8300")
			}
		}
		if len(raft.Servers) != n || len(ready) != n || !sameElements(voters, ready) {
			return fmt.Errorf("of %d servers %v vote, and %v are ready", len(raft.Servers), voters, ready)
		}
		return nil
	})
}

// allReplaced returns an error unless three servers exist, and none is one of the old pods.
func (r *release) allReplaced(old []pod) error {
	current, err := r.pods("lictor")
	if err != nil {
		return err
	}
	for _, p := range current {
		if containsPod(old, p) {
			return fmt.Errorf("%s has not been replaced", p.Metadata.Name)
		}
	}
	if len(current) != 3 {
		return fmt.Errorf("%d servers exist", len(current))
	}
	return nil
}

// kill sets a pod down, and waits until its container has stopped.
func (r *release) kill(t *testing.T, p pod) {
	t.Helper()
	kube.kubelet.setDown(p, true)
	waitFor(t, p.Metadata.Name+" to stop", func() error {
		var current pod
		err := kube.get(p.path(), &current)
		return errors.Join(err, expect("running", current.running(), false))
	})
}

func containsPod(pods []pod, p pod) bool {
	return slices.ContainsFunc(pods, func(other pod) bool { return other.Metadata.UID == p.Metadata.UID })
}

func sameElements(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
