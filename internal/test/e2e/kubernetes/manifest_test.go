//go:build e2e && linux

package kubernetes

import "testing"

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
