package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestApplyKeepsALinkedPolicy(t *testing.T) {
	a := newRealAgent(t, serverWithACLs)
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
	a := newRealAgent(t, serverWithACLs)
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
	a := newRealAgent(t, oneServer)
	dir := newFolder(t, map[string]string{".gitmodules": "", "kv/shop/port": "80", "kv/shop/db/host": "db1"})
	a.expect(0, "", "apply -prune=shop", dir)
	if err := os.Remove(filepath.Join(dir, "kv/shop/db/host")); err != nil {
		t.Fatal(err)
	}
	a.expect(1, "db is empty, like a git submodule", "apply -prune=shop", dir)
	a.expect(0, "Applied 1 of 1", "apply -prune=shop -allow-delete-all", dir)
}

// expectMarks plans the files with the inventory shop, and compares the names of the drifted objects.
func expectMarks(t *testing.T, a *realAgent, files map[string]string, want ...string) {
	t.Helper()
	var plan struct {
		Changes []struct {
			Name    string
			Drifted bool
		}
	}
	if err := json.Unmarshal([]byte(a.expect(2, "", "apply -prune=shop -dry-run -format=json", newFolder(t, files))), &plan); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, c := range plan.Changes {
		if c.Drifted {
			got = append(got, c.Name)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the plan marks %q, want %q", got, want)
	}
}

func TestApplyMarksEditsByHand(t *testing.T) {
	a := newRealAgent(t, serverWithACLs)
	apply := func(files map[string]string) { a.expect(0, "", "apply -prune=shop", newFolder(t, files)) }
	apply(shopFiles("1"))
	apply(shopFiles("2"))
	expectMarks(t, a, shopFiles("3"))

	a.expect(0, "", "apply", newFolder(t, shopFiles("by hand")))
	a.expect(0, "", "kv delete shop/color")
	a.expect(0, "", "kv put shop/unlisted 1")
	next := shopFiles("3")
	next["kv/shop/new"], next["kv/shop/unlisted"] = "3", "3"
	expectMarks(t, a, next, "shop", "service-defaults/web", "shop/color", "shop/port")
	a.expect(2, "shop/color (deleted since the last complete run)\nupdate key    shop/port (changed since the last complete run)\n",
		"apply -prune=shop -dry-run", newFolder(t, shopFiles("2")))

	// This run records its new key, and then fails. A missing key may now be one that it did not create.
	if code, out := a.lictorWithHook(failingWrite(2, false), "apply", "-prune=shop", newFolder(t, next)); code != 1 {
		t.Fatal(out)
	}
	expectMarks(t, a, next, "shop", "service-defaults/web", "shop/port")
	apply(next)
	expectMarks(t, a, shopFiles("4"))

	// An edit that is committed and applied is no longer one by hand, although that run changes nothing.
	a.expect(0, "", "kv put shop/port adopted")
	next["kv/shop/port"] = "adopted"
	apply(next)
	expectMarks(t, a, shopFiles("4"))
}

func TestApplyOnlyWarnsIfItCannotRecordItsTime(t *testing.T) {
	a := newRealAgent(t, oneServer)
	a.expect(0, "", `kv put lictor/apply/shop {"Version":1,"Keys":["port"]}`)
	a.expect(0, "", "kv put port 80")
	files := map[string]string{"kv/port": "81"}
	expectMarks(t, a, files)
	code, out := a.lictorWithHook(failingWrite(2, false), "apply", "-prune=shop", newFolder(t, files))
	if code != 0 || !strings.Contains(out, "the end of this run was not recorded") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	a.expect(0, "81", "kv get port")
}

func TestFullInventoryIsSplitAsItsRefusalSays(t *testing.T) {
	a := newRealAgent(t, oneServer+" limits { kv_max_value_size = 1000 }")
	folder := func(teams ...string) string {
		files := map[string]string{}
		for _, team := range teams {
			files["values/"+team+".yaml"] = strings.Repeat("long-", 8) + "name: [1, 2, 3, 4, 5, 6, 7, 8]"
		}
		return newFolder(t, files)
	}
	a.expect(0, "Applied 16 of 16", "apply -prune=shop", folder("a", "b"))
	a.expect(1, "move some files unchanged to a second folder", "apply -prune=shop", folder("a", "b", "c"))
	a.expect(1, "", "kv get c/"+strings.Repeat("long-", 8)+"name/0")
	a.expect(0, "0 to create", "apply -prune=second", folder("a"))
	a.expect(0, "8 to create, 0 to update, 0 to delete", "apply -prune=shop", folder("b", "c"))
}
