//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// Removed servers may still be Raft peers. Their volume claims are all that the chart can see of them.
func TestReinstallCountsRemovedServers(t *testing.T) {
	r := newRelease(t, "scale")
	for i := range 7 {
		must(t, kube.create(r.path("persistentvolumeclaims"), object{
			"metadata": object{"name": fmt.Sprint("data-lictor-", i)},
			"spec":     object{"storageClassName": "none", "accessModes": []string{"ReadWriteOnce"}, "resources": object{"requests": object{"storage": "1Gi"}}},
		}))
	}
	install := func(replicas int) error {
		_, err := kube.run("", "helm", "install", "lictor", filepath.Join(repository, "dist/helm/lictor"), "--namespace="+r.namespace,
			"--dry-run=server", fmt.Sprint("--set=server.replicas=", replicas))
		return err
	}
	if err := install(3); err == nil || !strings.Contains(err.Error(), "could lose the quorum") {
		t.Errorf("3 servers over the volumes of 7: got %v, want a refusal", err)
	}
	must(t, install(5))
	r.kubectl(t, "", "delete", "pvc", "data-lictor-5", "data-lictor-6")
	must(t, install(3))
}
