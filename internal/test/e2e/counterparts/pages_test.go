//go:build e2e && linux

package counterparts

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// repositoryFile returns the content of a file, whose path starts at the repository's root.
func repositoryFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../..", path))
	proccluster.Must(t, err)
	return string(text)
}

// blockUnder returns the first code block under a heading of a page, such as "### Unbound".
func blockUnder(t *testing.T, page, heading string) string {
	t.Helper()
	_, section, _ := strings.Cut(repositoryFile(t, page), "\n"+heading+"\n")
	parts := strings.SplitN(section, "```", 3)
	if len(parts) < 3 {
		t.Fatalf("%s has no code block under %q", page, heading)
	}
	_, block, _ := strings.Cut(parts[1], "\n")
	return block
}

// saveFiles writes files, by their relative paths, to a new directory, which it returns.
func saveFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		proccluster.Must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		proccluster.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}
