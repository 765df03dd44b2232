package architecture

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestTopLevelFolders(t *testing.T) {
	entries, err := os.ReadDir("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range entries {
		if name := e.Name(); e.IsDir() && !strings.HasPrefix(name, ".") && name != "bin" { // bin holds build output
			got = append(got, name)
		}
	}
	want := []string{"agent", "catalog", "cmd", "dist", "dnsserver", "docs", "gossip", "health", "httpapi", "internal", "kv", "raftstore"}
	if !slices.Equal(got, want) {
		t.Errorf("top-level folders are %v, want %v: put a new package below its owner, or in internal", got, want)
	}
}
