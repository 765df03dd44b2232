//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/google/uuid"
)

// strict makes kubectl fail on unknown fields, and on violations of the namespace's Pod Security Standard.
var strict = []string{"--validate=strict", "--warnings-as-errors"}

func TestChartIsValid(t *testing.T) {
	r := newRelease(t, "validation")
	validate := func(values string) {
		manifests := r.helm(t, "template", "--set="+values)
		r.kubectl(t, manifests, append([]string{"apply", "--dry-run=server", "--filename=-"}, strict...)...)
	}
	validate("sync.enabled=true")
	r.allowHostPorts(t)
	validate("sync.enabled=true,client.enabled=true,tls.enabled=false")
}

func TestManifest(t *testing.T) {
	r := newRelease(t, "manifest")
	token := uuid.NewString()
	secrets := fmt.Sprintf("encrypt = %q\nacl { tokens { initial_management = %q } }", newGossipKey(), token)
	must(t, kube.create(r.path("secrets"), object{"metadata": object{"name": "lictor"}, "stringData": object{"secrets.hcl": secrets}}))

	r.kubectl(t, "", append([]string{"apply", "--filename=" + filepath.Join(repository, "dist/kubernetes.yaml")}, strict...)...)
	r.connect(t, "http://"+r.clusterIP(t, "lictor")+":8500", token, nil)
	r.waitForVoters(t)
	old := r.servers(t)
	writes := r.startWriter(t)
	r.watchQuorum(t)

	r.kubectl(t, "", "rollout", "restart", "statefulset/lictor")
	waitFor(t, "the rollout", func() error { return r.allReplaced(old) })
	r.waitForVoters(t)
	writes.verify(t)
}
