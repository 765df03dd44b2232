package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestApplyKeepsALinkedPolicy(t *testing.T) {
	a := newRealAgent(t, serverWithACLs).waitForLeader()
	const accessor, secret = "11111111-aaaa-bbbb-cccc-000000000001", "11111111-aaaa-bbbb-cccc-000000000002"
	a.expect(0, "", "apply -prune=shop", newFolder(t, map[string]string{"policies/orders.hcl": "", "policies/web.hcl": "", "kv/port": "80"}))
	a.expect(0, "", "acl token create -policy-name=orders -accessor="+accessor+" -secret="+secret)
	a.expect(0, "", "acl role create -name=clerk -policy-name=orders")
	a.expect(0, "", "acl token create -policy-name=web")

	renamed := newFolder(t, map[string]string{"policies/team-orders.hcl": "", "policies/web.hcl": "", "kv/port": "81"})
	for _, flag := range []string{"-dry-run", "-allow-delete-all"} {
		code, stdout, stderr := a.lictor("apply", "-prune=shop", flag, renamed)
		if code != 1 || !strings.Contains(stderr, `["role clerk" "token `+accessor+`"]`) || strings.Contains(stdout+stderr, secret) {
			t.Errorf("%s: exit code %d:\n%s", flag, code, stderr)
		}
	}
	a.expect(0, "80", "kv get port")
	a.expect(0, "", "acl token delete -accessor-id="+accessor)
	a.expect(1, "role clerk", "apply -prune=shop", renamed)
	a.expect(0, "", "acl role delete -name=clerk")
	a.expect(0, "Applied 3 of 3", "apply -prune=shop", renamed)
}

func TestApplyRespectsOtherInventories(t *testing.T) {
	a := newRealAgent(t, serverWithACLs).waitForLeader()
	a.expect(0, "", "apply -prune=production", newFolder(t, shopFiles("production")))
	for name, content := range shopFiles("staging") {
		a.expect(1, "would change objects of the inventory lictor/apply/production", "apply -prune=staging", newFolder(t, map[string]string{name: content}))
	}
	a.expect(0, "0 to update", "apply -dry-run", newFolder(t, shopFiles("production")))
	a.expect(1, "", "kv get lictor/apply/staging")

	moved := func(value string) string {
		return newFolder(t, map[string]string{"kv/shop/color": value, "kv/design/font": "serif"})
	}
	a.expect(0, `lictor/apply/production also lists these objects, so removing their files will not delete them: ["key shop/color"]`,
		"apply -prune=design", moved("production"))
	rest := shopFiles("production")
	delete(rest, "kv/shop/color")
	a.expect(0, `stay because the inventory lictor/apply/design lists them: ["key shop/color"]`, "apply -prune=production", newFolder(t, rest))
	a.expect(0, "Applied 1 of 1", "apply -prune=design", moved("blue"))

	a.expect(0, "", "kv put lictor/apply/damaged garbage")
	a.expect(0, "a deletion will fail", "apply -prune=design", moved("red"))
	a.expect(1, "would change objects", "apply -prune=staging", moved("green"))
	a.expect(1, "lictor/apply/damaged is unreadable", "apply -prune=design", newFolder(t, map[string]string{"kv/design/font": "serif"}))
}

func TestApplyKeepsTheKeysOfAMissingSubmodule(t *testing.T) {
	a := newRealAgent(t, oneServer).waitForLeader()
	dir := newFolder(t, map[string]string{".gitmodules": "", "kv/shop/port": "80", "kv/shop/db/host": "db1"})
	a.expect(0, "", "apply -prune=shop", dir)
	if err := os.Remove(filepath.Join(dir, "kv/shop/db/host")); err != nil {
		t.Fatal(err)
	}
	a.expect(1, "db is empty, like a git submodule", "apply -prune=shop", dir)
	a.expect(0, "Applied 1 of 1", "apply -prune=shop -allow-delete-all", dir)
}
