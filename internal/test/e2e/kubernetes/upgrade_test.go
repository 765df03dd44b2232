//go:build e2e && linux

package kubernetes

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// imageSuffix returns what follows the names of an image's binaries in bin/. The previous release's image has its commit as the tag.
func imageSuffix(image string) string {
	if commit := proccluster.Previous().Commit; strings.HasSuffix(image, ":"+commit) {
		return "-" + commit
	}
	return ""
}

func TestUpgradeFromReleaseAndRollback(t *testing.T) {
	commit := proccluster.Previous().Commit
	r := newRelease(t, "upgrade")
	r.allowHostPorts(t)
	helm := func(args ...string) {
		t.Helper()
		_, err := kube.run("", "helm", append(args, "--namespace="+r.namespace, "--wait", "--timeout="+(2*deadline).String())...)
		must(t, err)
	}
	helm("install", "lictor", filepath.Join(repository, "bin/chart-"+commit+".tgz"),
		"--values="+filepath.Join(repository, "internal/test/e2e/kubernetes/testdata/values.yaml"), "--set-string=image.tag="+commit,
		"--set=client.enabled=true,sync.enabled=true,sync.replicas=1,sync.allowNamespaces={"+r.namespace+"}", r.reserveClientNode(t))
	r.useSecrets(t)
	r.waitForVoters(t)
	secrets := r.secrets(t)
	writes := r.startWriter(t)
	r.watchQuorum(t)

	verify := func(stage string, old []pod) {
		must(t, r.allReplaced(old))
		r.waitForVoters(t)
		r.waitForClientAndSync(t, stage)
		current := r.secrets(t)
		for name, data := range secrets {
			for key, value := range data {
				if !bytes.Equal(current[name][key], value) {
					t.Errorf("the %s changed %s in %s", stage, key, name)
				}
			}
		}
	}
	old := r.servers(t)
	helm("upgrade", "lictor", filepath.Join(repository, "dist/helm/lictor"), "--reuse-values", "--set=image.tag=current")
	verify("upgrade", old)
	r.verifyLeastPrivilege(t)

	old = r.servers(t)
	helm("rollback", "lictor", "1")
	verify("rollback", old)
	writes.verify(t)
}

// reserveClientNode adds a node for this release's client agent, whose host port other tests use too. It returns Helm's argument.
func (r *release) reserveClientNode(t *testing.T) string {
	t.Helper()
	capacity := object{"cpu": "8", "memory": "8Gi", "pods": "10"}
	must(t, kube.create("/api/v1/nodes", object{
		"metadata": object{"name": r.namespace, "labels": object{"reserved": r.namespace}},
		"status":   object{"capacity": capacity, "allocatable": capacity, "conditions": []object{{"type": "Ready", "status": "True"}}},
	}))
	must(t, kube.patch("/api/v1/nodes/"+r.namespace, object{"spec": object{"taints": []object{{"key": "reserved", "effect": "NoSchedule"}}}}))
	return fmt.Sprintf("--set=client.nodeSelector.reserved=%s,client.tolerations[0].key=reserved,client.tolerations[0].operator=Exists", r.namespace)
}

// waitForClientAndSync waits until only the current client agent and sync run, and each has written to the catalog with its token.
func (r *release) waitForClientAndSync(t *testing.T, service string) {
	t.Helper()
	for _, workload := range []string{"daemonset/lictor-client", "deployment/lictor-sync"} {
		r.kubectl(t, "", "rollout", "status", workload, "--timeout="+deadline.String())
	}
	must(t, kube.create(r.path("services"), object{
		"metadata": object{"name": service},
		"spec":     object{"type": "ClusterIP", "externalIPs": []string{"192.0.2.1"}, "ports": []object{{"port": 80}}},
	}))
	waitFor(t, "the client agent and the synced Service in the catalog", func() error {
		clients, err := r.pods("lictor-client")
		if err != nil || len(clients) != 1 {
			return errors.Join(err, expect("client agents", len(clients), 1))
		}
		node, _, err := r.lictor.Catalog().Node(r.namespace, nil)
		if err != nil || node == nil {
			return errors.Join(err, errors.New("the client agent's node is missing"))
		}
		instances, _, err := r.lictor.Catalog().Service(service+"-"+r.namespace, "", nil)
		// Only the agent itself registers tagged addresses.
		return errors.Join(err, expect("instances", len(instances), 1), expect("address", node.Node.TaggedAddresses["lan"], clients[0].Status.PodIP))
	})
}

// verifyLeastPrivilege checks every key of each Secret that a pod mounts, because its node can read them all.
func (r *release) verifyLeastPrivilege(t *testing.T) {
	t.Helper()
	secrets := r.secrets(t)
	root := secrets["lictor-credentials"]
	credentials := files{"servers' key": secrets["lictor-tls"]["tls.key"]}
	for _, key := range strings.Fields("ca.key gossip-key management-token recovery-token server-token client-token dns-token sync-token metrics-token") {
		credentials[key] = root[key]
	}
	for component, want := range map[string][]string{
		"lictor":        {"servers' key", "gossip-key", "recovery-token", "server-token", "dns-token"},
		"lictor-client": {"gossip-key", "client-token", "dns-token"},
		"lictor-sync":   {"sync-token"},
	} {
		pods, err := r.pods(component)
		must(t, err)
		var readable []byte
		for _, p := range slices.DeleteFunc(pods, pod.terminating) {
			for _, name := range p.secretNames() {
				for _, value := range secrets[name] {
					readable = append(readable, value...)
				}
			}
		}
		for key, value := range credentials {
			if got := bytes.Contains(readable, value); got != slices.Contains(want, key) {
				t.Errorf("the node of %s can read %s: %t", component, key, got)
			}
		}
	}
}

func (p pod) secretNames() (names []string) {
	for _, v := range p.Spec.Volumes {
		if v.Secret != nil {
			names = append(names, v.Secret.SecretName)
		}
		if v.Projected == nil {
			continue
		}
		for _, source := range v.Projected.Sources {
			if source.Secret != nil {
				names = append(names, source.Secret.Name)
			}
		}
	}
	return names
}
