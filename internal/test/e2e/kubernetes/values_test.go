//go:build e2e && linux

package kubernetes

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const allComponents = "--set=sync.enabled=true,client.enabled=true,serviceMonitor.enabled=true"

func (r *release) validate(t *testing.T, manifests string) {
	t.Helper()
	r.kubectl(t, manifests, append([]string{"apply", "--dry-run=server", "--filename=-"}, strict...)...)
}

func expectCount(t *testing.T, manifests, text string, want int) {
	t.Helper()
	if err := expect("occurrences of "+text, strings.Count(manifests, text), want); err != nil {
		t.Error(err)
	}
}

// copyChart returns a copy of the chart in dir.
func copyChart(t *testing.T, dir string) string {
	t.Helper()
	chart := filepath.Join(dir, "lictor")
	must(t, os.CopyFS(chart, os.DirFS(filepath.Join(repository, "dist/helm/lictor"))))
	return chart
}

func TestPodValues(t *testing.T) {
	r := newRelease(t, "values")
	values := "--values=" + filepath.Join(repository, "internal/test/e2e/kubernetes/testdata/pod-values.yaml")
	r.validate(t, r.helm(t, "template", values))

	r.allowHostPorts(t)
	manifests := r.helm(t, "template", values, "--set=client.enabled=true")
	r.validate(t, manifests)
	for _, text := range []string{"own-label", "OWN_VARIABLE", "own-config-map", "/own-mount", "own-node-label", "own-topology", "own-role", "4242", "own.json"} {
		expectCount(t, manifests, text, 4)
	}
	expectCount(t, manifests, "kind: Ingress", 1)
	expectCount(t, manifests, "65532", 0)
	expectCount(t, manifests, "runAsUser", 0)

	for _, network := range []string{"hostPort", "hostNetwork"} {
		manifests := r.helm(t, "template", "--set=server.network="+network+",client.network="+network,
			"--set=client.enabled=true,client.nodeSelector.pool=clients,client.dataHostPath=/var/lib/lictor")
		r.validate(t, manifests)
		expectCount(t, manifests, "-advertise=$(HOST_IP)", 2)
		expectCount(t, manifests, "hostPort: 8311", 2)
		expectCount(t, manifests, "/var/lib/lictor/values_lictor-client", 1)
	}
}

func TestValuesDecidePortsAndHostPaths(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		values, text string
		want         int
	}{
		{"tls.enabled=true", "{name: grpc, port: 8503}", 1},
		{"tls.enabled=true", "containerPort: 8503}", 1},
		{"server.network=hostPort", "hostPort: 8503", 1},
		{"server.network=hostPort,tls.enabled=false", "8503", 0},
		{"client.enabled=true", "/var/lib/lictor-k8s/", 1},
		{"client.enabled=true,userID=auto", "hostPath", 0},
		{"client.enabled=true,client.dataHostPath=", "hostPath", 0},
		{"client.enabled=true", "disable_keyring_file", 1},
		{"client.enabled=true,userID=auto", "disable_keyring_file", 0},
		{"client.enabled=true,userID=auto,client.podSecurityContext.runAsUser=100", "disable_keyring_file", 1},
		{"client.enabled=true,client.podSecurityContext.runAsUser=0", `chown, -hR, "0"`, 1},
		{"client.enabled=true,client.podSecurityContext.runAsUser=null", "hostPath", 0},
		{"client.enabled=true,client.containerSecurityContext.runAsUser=null", `chown, -hR, "65532"`, 1},
	} {
		manifests, err := kube.run("", "helm", "template", "lictor", filepath.Join(repository, "dist/helm/lictor"), "--set="+test.values)
		must(t, err)
		expectCount(t, manifests, test.text, test.want)
	}
}

func TestSubchart(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	copyChart(t, filepath.Join(parent, "charts"))
	const chart = "{apiVersion: v2, name: parent, version: 1.0.0, dependencies: [{name: lictor, version: 0.0.0, condition: lictor.enabled}]}"
	const values = "{global: {team: a}, lictor: {enabled: true, fullnameOverride: discovery, " +
		"sync: {enabled: true}, client: {enabled: true}, serviceMonitor: {enabled: true}}}"
	must(t, errors.Join(writeFile(parent+"/Chart.yaml", []byte(chart), 0o644), writeFile(parent+"/values.yaml", []byte(values), 0o644)))
	manifests, err := kube.run("", "helm", "template", "webshop", parent, "--namespace=tools")
	must(t, err)
	// Only the standard label may have the release's name.
	expectCount(t, regexp.MustCompile(`app.kubernetes.io/instance"?: ?"?webshop`).ReplaceAllString(manifests, ""), "webshop", 0)
	expectCount(t, manifests, "\nkind: StatefulSet\n", 1)
	expectCount(t, manifests, "\n  namespace: \"tools\"\n", strings.Count(manifests, "\nkind: ")-strings.Count(manifests, "\nkind: Cluster"))

	manifests, err = kube.run("", "helm", "template", "webshop", parent, "--set=lictor.enabled=false")
	must(t, errors.Join(err, expect("disabled chart", strings.TrimSpace(manifests), "")))
}

// "helm upgrade --reuse-values" replaces the chart's defaults with those of the installed chart.
func TestNewValuesAreOptional(t *testing.T) {
	t.Parallel()
	chart := copyChart(t, t.TempDir())
	want, err := kube.run("", "helm", "template", "lictor", chart, allComponents)
	must(t, err)
	old, err := kube.run("", "helm", "show", "values", filepath.Join(repository, "bin/chart-"+proccluster.Previous().Commit+".tgz"))
	must(t, errors.Join(err, writeFile(filepath.Join(chart, "values.yaml"), []byte(old), 0o644)))
	got, err := kube.run("", "helm", "template", "lictor", chart, allComponents)
	must(t, errors.Join(err, expect("manifests", got, want)))
}

func TestImpossibleValues(t *testing.T) {
	t.Parallel()
	const external = "externalServers.enabled=true,"
	const clients = external + "client.enabled=true,externalServers.join={vm},"
	for _, test := range []struct{ values, want string }{
		{external + "sync.enabled=false", "set sync.enabled or client.enabled"},
		{external + "sync.enabled=true", "the sync needs externalServers.host"},
		{external + "client.enabled=true", "need externalServers.join"},
		{clients + "tls.enabled=true", "one source of certificates"},
		{clients + "externalServers.autoEncrypt=true", "needs externalServers.caSecret"},
		{clients + "externalServers.autoEncrypt=true,tls.enabled=false", "need tls.enabled"},
		{clients + "secrets.existingSecret=own", "cannot be combined with externalServers"},
		{"externalServers.host=vm", "need externalServers.enabled"},
		{"server.network=hostNetwork,client.enabled=true", "take the client agents' HTTP port"},
		{"userID=auto,client.enabled=true,client.dataHostPath=/data", "needs a fixed user"},
		{"server.serviceAccount.annotations.a=b", "needs server.serviceAccount.create"},
		{`server.podLabels.app\.kubernetes\.io/name=x`, "podLabels cannot set"},
		{"secrets.configSecret=lictor", "in secrets.existingSecret"},
		{"ui.ingress.enabled=true", "ui.ingress.hosts"},
	} {
		_, err := kube.run("", "helm", "template", "lictor", filepath.Join(repository, "dist/helm/lictor"), "--set="+test.values)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got error %v, want %q", test.values, err, test.want)
		}
	}
}
