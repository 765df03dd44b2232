package architecture

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// unmarshalMsgAllowed lists the files that may call or define UnmarshalMsg directly, each with the reason why that is safe.
var unmarshalMsgAllowed = map[string]string{
	"internal/rpc/codec.go":      "validates the lengths first",
	"internal/acl/listing.go":    "called by package rpc after validation",
	"catalog/listing.go":         "called by package rpc after validation",
	"internal/state/snapshot.go": "the whole row has already been read, element by element",
	"kv/json.go":                 "rpc.Decode accepted the same bytes when the list arrived",
	"raftstore/codec.go":         "Raft log entries are encoded by servers",
}

// Generated decoders allocate as many elements as a message declares. Untrusted input must therefore go through rpc.Decode, which
// validates the declared lengths first.
func TestUnmarshalMsgIsRestricted(t *testing.T) {
	decodes := func(_, text string) bool {
		return strings.Contains(text, ".UnmarshalMsg(") || strings.Contains(text, ") UnmarshalMsg(")
	}
	checkFiles(t, decodes, unmarshalMsgAllowed, "decodes with UnmarshalMsg, which trusts declared lengths: use rpc.Decode")
}

// checkFiles reports each Go file that matches but is not in allowed, with the message problem, and each entry of allowed that does
// not match. It skips generated files and tests.
func checkFiles(t *testing.T, matches func(name, text string) bool, allowed map[string]string, problem string) {
	t.Helper()
	root := filepath.Join("..", "..", "..", "..")
	var found []string
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == "node_modules" && d.IsDir() {
			return fs.SkipDir
		}
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_gen.go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		if name, _ := filepath.Rel(root, path); matches(filepath.ToSlash(name), string(text)) {
			found = append(found, filepath.ToSlash(name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range found {
		if allowed[name] == "" {
			t.Errorf("%s %s", name, problem)
		}
	}
	for name := range allowed {
		if !slices.Contains(found, name) {
			t.Errorf("%s no longer needs its exception: remove it from the list", name)
		}
	}
}
