//go:build e2e && linux

package kubernetes

import (
	"errors"
	"testing"
)

// The agents use the old token until they restart. Without it, DNS would deny that any service exists.
func (r *release) testTokenRotation(t *testing.T) {
	readSelf := func(token []byte) error {
		config := r.config
		config.Token = string(token)
		_, _, err := newClient(t, config).ACL().TokenReadSelf(nil)
		return err
	}
	old, servers := r.secrets(t)["lictor-credentials"]["dns-token"], r.servers(t)
	must(t, kube.patch(r.path("secrets/lictor-credentials"), object{"data": object{"dns-token": nil}}))
	waitFor(t, "the new token", func() error {
		token := r.secrets(t)["lictor-credentials"]["dns-token"]
		if len(token) == 0 {
			return errors.New("not in the Secret")
		}
		return readSelf(token)
	})
	if err := readSelf(old); err != nil {
		t.Errorf("the token that the servers still use: %v", err)
	}
	waitFor(t, "the restart of the servers", func() error { return r.allReplaced(servers) })
	r.waitForVoters(t)
}
