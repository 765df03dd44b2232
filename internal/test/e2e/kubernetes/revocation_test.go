//go:build e2e && linux

package kubernetes

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestDeletedTokensAndEmptiedCluster(t *testing.T) {
	r := newRelease(t, "revocation")
	install := func() {
		r.helm(t, "install", "--set=server.replicas=1", "--wait")
		r.useSecrets(t)
	}
	readSelf := func(secret []byte) (*api.ACLToken, error) {
		token, _, err := r.lictor.ACL().TokenReadSelf(&api.QueryOptions{Token: string(secret)})
		return token, err
	}
	metricsToken := func() []byte { return r.secrets(t)["lictor-metrics-credentials"]["token"] }
	// The controller has replaced the token when the consumer has another one that works.
	waitForReplacement := func(old []byte) {
		waitFor(t, "another metrics token", func() error {
			current := metricsToken()
			_, err := readSelf(current)
			return errors.Join(err, expect("changed", !bytes.Equal(current, old), true))
		})
		if _, err := readSelf(old); err == nil {
			t.Error("the deleted token is valid again")
		}
	}
	install()
	old := metricsToken()
	var token *api.ACLToken
	waitFor(t, "the metrics token", func() (err error) {
		token, err = readSelf(old)
		return err
	})
	_, err := r.lictor.ACL().TokenDelete(token.AccessorID, nil)
	must(t, err)
	// A new controller checks the tokens at once.
	r.kubectl(t, "", "rollout", "restart", "deployment/lictor-controller")
	waitForReplacement(old)

	old, management := metricsToken(), r.config.Token
	_, err = kube.run("", "helm", "uninstall", "lictor", "--namespace="+r.namespace, "--wait")
	must(t, err)
	r.kubectl(t, "", "delete", "pvc", "--all")
	install()
	must(t, expect("management token", r.config.Token, management))
	waitForReplacement(old)
	if _, _, err := r.lictor.ACL().Bootstrap(); err == nil {
		t.Error("anyone can bootstrap a management token")
	}

	// The reference's way to recover a deleted management token.
	token, err = readSelf([]byte(management))
	must(t, err)
	clone, _, err := r.lictor.ACL().TokenClone(token.AccessorID, "", nil)
	must(t, err)
	_, err = r.lictor.ACL().TokenDelete(token.AccessorID, &api.WriteOptions{Token: clone.SecretID})
	must(t, err)
	r.kubectl(t, "", "annotate", "pvc", "--selector=app.kubernetes.io/name=lictor", "lictor/acl-bootstrapped-")
	waitFor(t, "the recreated management token", func() error {
		current, err := readSelf([]byte(management))
		if err != nil {
			return err
		}
		return expect("recreated", current.AccessorID != token.AccessorID, true)
	})
}
