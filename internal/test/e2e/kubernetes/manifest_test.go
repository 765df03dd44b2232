//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/google/uuid"
)

const releasedManifest = "internal/test/e2e/kubernetes/testdata/kubernetes-0.3.0.yaml"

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

// Both manifests run the current binary. internal/test/e2e/upgrade covers the change of version.
func TestManifestOverReleasedManifest(t *testing.T) {
	r := newRelease(t, "manifest")
	apply := func(path string) {
		r.kubectl(t, "", append([]string{"apply", "--filename=" + filepath.Join(repository, path)}, strict...)...)
	}
	token := uuid.NewString()
	secrets := fmt.Sprintf("encrypt = %q\nacl { tokens { initial_management = %q } }", newGossipKey(), token)
	must(t, kube.create(r.path("secrets"), object{"metadata": object{"name": "lictor"}, "stringData": object{"secrets.hcl": secrets}}))

	apply(releasedManifest)
	r.connect(t, "http://"+r.clusterIP(t, "lictor")+":8500", token, nil)
	old := r.servers(t)
	writes := r.startWriter(t)
	r.watchQuorum(t)

	apply("dist/kubernetes.yaml")
	waitFor(t, "the rollout", func() error { return r.allReplaced(old) })
	r.waitForVoters(t)
	writes.verify(t)
}

// Server-side apply cannot remove the default rolling update, so docs/changelog/0.4.0.md gives a patch.
func TestServerSideApplyOverReleasedManifest(t *testing.T) {
	r := newRelease(t, "server-side")
	r.kubectl(t, "", "apply", "--server-side", "--filename="+filepath.Join(repository, releasedManifest))
	r.kubectl(t, "", "patch", "statefulset", "lictor", "-p", `{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}`)
	r.kubectl(t, "", "apply", "--server-side", "--dry-run=server", "--filename="+filepath.Join(repository, "dist/kubernetes.yaml"))
}
