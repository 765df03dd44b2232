package apply

import (
	"os"
	"slices"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/configentry"
	"lictor/kv"
)

func TestExportWritesOnlyWhatApplyReadsBack(t *testing.T) {
	x := &export{console: new(cli.Console)}
	kept := []string{"app/a", "app/b", "both/child", "a b/#%41+\u00fc"}
	odd := []string{
		"both", "App/c", "twin", "TWIN", "/lead", "up/../../../out", "a//b", "slash/", "app/.env", "app/a~", "a\nb", "a\u00a0b", `a\b`, "caf\ufffd",
		strings.Repeat("x", 256), strings.Repeat("x/", 500) + "x",
	}
	for _, key := range slices.Concat(kept, odd, []string{inventoryPrefix + "shop"}) {
		x.addKey(&kv.Entry{Key: key, Value: []byte(key)})
	}
	for _, e := range []kv.Entry{{Key: "folder/"}, {Key: "flags", Flags: 1}, {Key: "lock", Session: "s"}, {Key: "ttl", TTL: "1h"}} {
		x.addKey(&e)
	}
	x.addPolicy(&aclstore.Policy{Name: "team/web", Rules: "{}\r\n"})
	x.addPolicy(&aclstore.Policy{Name: "local", Datacenters: []string{"dc1"}})
	x.addPolicy(&aclstore.Policy{Name: "invalid", Rules: "key {"})
	for _, name := range []string{".web", "a/../b", ""} {
		x.addEntry(&configentry.Entry{Kind: configentry.ServiceDefaults, Name: name, Text: "{}"}, nil)
	}
	x.addEntry(&configentry.Entry{Kind: configentry.ServiceDefaults, Name: "newer", Text: "{}"}, []string{"Field"})
	x.addEntry(&configentry.Entry{Kind: configentry.InlineCertificate, Name: "edge", Text: "{}"}, nil)
	x.dropCollisions()
	dir := t.TempDir()
	if err := x.write(t.Context(), dir); err != nil {
		t.Fatal(err)
	}
	f, err := loadFolder(dir, new(cli.Progress))
	if err != nil {
		t.Fatal(err)
	}
	want := inventory{}.union(inventory{kept, []string{"team/web"}, []string{"service-defaults/.web", "service-defaults/a/../b"}})
	if got := f.inventory(); !got.equal(want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if len(x.leftOut) != len(odd)+3+2+3 {
		t.Errorf("left out:\n%s", strings.Join(x.leftOut, "\n"))
	}
	if err := checkUnused(dir); err == nil {
		t.Error("a second export is accepted")
	}
}

func TestExportRefusesAFolderWithValuesFiles(t *testing.T) {
	if checkUnused(writeFolder(t, map[string]string{"values/app.yaml": "a: 1"})) == nil {
		t.Error("the export would define the file's keys a second time")
	}
}

func TestFailedExportLeavesNoFiles(t *testing.T) {
	x := &export{console: new(cli.Console), files: []exportFile{{path: "kv/a"}, {path: "kv/a"}}}
	dir := writeFolder(t, map[string]string{"README.md": ""})
	err := x.write(t.Context(), dir)
	if left, _ := os.ReadDir(dir); err == nil || len(left) != 1 {
		t.Errorf("got %v, and the folder has %v", err, left)
	}
}
