package main

import (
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
