package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestManPages(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "man1")
	if code, _, stderr := invoke("man-pages", dir); code != 0 {
		t.Fatal(stderr)
	}
	if files, _ := os.ReadDir(dir); len(files) != len(commands()) {
		t.Errorf("%d pages for %d commands", len(files), len(commands()))
	}
	for name, want := range map[string]string{"lictor.1": `lictor\-kv (1)`, "lictor-kv.1": `lictor\-kv\-get (1)`, "lictor-kv-get.1": `\-recurse`} {
		if page, err := os.ReadFile(filepath.Join(dir, name)); !strings.Contains(string(page), want) {
			t.Errorf("%s lacks %q: %v\n%s", name, want, err, page)
		}
	}
}

func TestManPagesEscapeText(t *testing.T) {
	page := cli.ManPages([]cli.Command{{About: ".tar\n.gz 'a\\b'"}}, "1.0.0", "2026-01-01")["lictor.1"]
	if want := "\n\\&.tar\n\\&.gz \\(aqa\\eb\\(aq\n"; !strings.Contains(page, want) {
		t.Errorf("page lacks %q:\n%s", want, page)
	}
}
