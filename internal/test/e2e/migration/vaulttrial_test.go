//go:build e2e

package migration

import (
	"fmt"
	"strings"
	"testing"
)

// TestVaultCAThatCannotSign expects the check and the cutover to fail with Vault's reason, while Consul keeps running.
func TestVaultCAThatCannotSign(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	vault := startVault(c)
	old, moved := meshServer(c.newServers("old1")), meshServer(c.newServers("new1"))
	old.Settings["connect"] = vault.connect("intermediate")
	old.start(c.consul)
	moved.start(c.lictor, "-await-restore")
	old.awaitACLs()
	createTokens(c, old)
	startMeshService(c, old, "before")
	awaitNoBlockers(c, old)

	vault.takeDeletions()
	c.check(vault.run("write", "intermediate/roles/leaf-cert", "key_type=any", "require_cn=false", "allowed_uri_sans=spiffe://elsewhere/*"))
	for _, args := range [][]string{
		{"migrate", "check", "-http-addr=" + old.Addr("http"), "-config-file=" + old.configFile()},
		{"migrate", "cutover", "-from=" + old.Addr("http"), "-to=" + moved.Addr("http"), "-stop-command=./stop", "-writes-stopped"},
		{"migrate", "cutover", "-from=" + old.Addr("http"), "-in-place", "-stop-command=./stop", "-writes-stopped"},
	} {
		out, err := c.command(c.lictor, args...).Run()
		if text := fmt.Sprint(out, err); err == nil || !strings.Contains(text, "could not sign") || !strings.Contains(text, "status 400") {
			c.Errorf("%v: %s", args, text)
		}
	}
	old.await("GET", "/v1/connect/ca/configuration", "", "vault")
	if deleted := vault.takeDeletions(); len(deleted) > 0 {
		c.Errorf("deleted in Vault: %q", deleted)
	}
}
