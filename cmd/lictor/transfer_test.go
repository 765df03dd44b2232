package main

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// An export imports unchanged, including keys that would collide if their paths were cleaned.
func TestExportAndImport(t *testing.T) {
	const odd = `[
	{"key":"/lead","flags":0,"value":"MQ=="},
	{"key":"a b?c=d&e#f%2Fg+h;i","flags":18446744073709551615,"value":"AP8K"},
	{"key":"a/./b/../c","flags":0,"value":"MQ=="},
	{"key":"a/..","flags":0,"value":"MQ=="},
	{"key":"a/c","flags":0,"value":"Mg=="},
	{"key":"dir/x","flags":0,"value":"Mg=="},
	{"key":"lead","flags":0,"value":"Mg=="},
	{"key":"dir/","flags":3,"value":""},
	{"key":"dir//","flags":0,"value":""},
	{"key":"dir//x","flags":0,"value":""},
	{"key":"ü/<&>é\"\\","flags":1,"value":"w7w="}
]`
	from := newRealAgent(t, oneServer)
	file := filepath.Join(t.TempDir(), "odd.json")
	if err := os.WriteFile(file, []byte(odd), 0o600); err != nil {
		t.Fatal(err)
	}
	from.expectOutput(0, "kv import @"+file)
	_, first, _ := from.lictor("kv", "export")
	if n := strings.Count(first, `"key"`); n != 11 {
		t.Fatalf("%d keys were exported:\n%s", n, first)
	}
	for _, want := range []string{`"/lead"`, `"flags": 18446744073709551615`, `"value": "AP8K"`, `"dir//"`, `"a/./b/../c"`} {
		if !strings.Contains(first, want) {
			t.Errorf("no %s in\n%s", want, first)
		}
	}
	if err := os.WriteFile(file, []byte(first), 0o600); err != nil {
		t.Fatal(err)
	}
	to := newRealAgent(t, oneServer)
	to.expectOutput(0, "kv import @"+file)
	if _, second, _ := to.lictor("kv", "export"); second != first {
		t.Errorf("%s\nhas become\n%s", first, second)
	}
	to.expectOutput(0, "kv import -prefix=p/ @"+file)
	_, below, _ := to.lictor("kv", "export", "p/")
	if got := strings.ReplaceAll(below, `"key": "p/`, `"key": "`); got != first {
		t.Errorf("%s\nhas become, below a prefix,\n%s", first, below)
	}
	to.expectOutput(1, "kv import -prefix=/p @"+file, "Invalid prefix")
	to.expectOutput(1, `kv import [{"key":"x","value":""},{"value":""}]`, "Entry 2 of the data has no key")
	if _, out, _ := to.lictor("kv", "get", "-keys", "x"); out != "" {
		t.Errorf("something was written: %s", out)
	}
}

func TestExportsLeaveOutNamesThatAreNotUTF8(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true`)
	for key, value := range map[string]string{"app/plain": "1", "app/\xfe": "2", "app/\uFFFD": "3", "app/caf\xe9": "4", "valid/\uFFFD": "5"} {
		a.expect(0, "Success", "kv put", key, value)
	}
	exported := func(out string) map[string]string {
		var entries []struct {
			Key   string
			Value []byte
		}
		if err := json.Unmarshal([]byte(out), &entries); err != nil {
			t.Fatal(err)
		}
		values := map[string]string{}
		for _, e := range entries {
			values[e.Key] += string(e.Value)
		}
		return values
	}
	got := exported(a.expect(2, "are not UTF-8", "kv export app/"))
	if want := map[string]string{"app/plain": "1", "app/\uFFFD": "3"}; !maps.Equal(got, want) {
		t.Errorf("exported %q, want %q", got, want)
	}
	code, out, stderr := a.lictor("kv", "export", "valid/")
	if code != 0 || stderr != "" || exported(out)["valid/\uFFFD"] != "5" {
		t.Errorf("a valid name with U+FFFD: exit code %d:\n%s%s", code, out, stderr)
	}
	a.expect(2, "app/caf\uFFFD: its name is not valid UTF-8", "export", filepath.Join(t.TempDir(), "folder"))
}
