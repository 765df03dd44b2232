//go:build e2e && linux

package guides

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/test/kit/manual"
	"lictor/internal/test/kit/proccluster"
)

// TestPagesWithoutAStep proves that a page's load would reveal a lost request. TestPages runs the page as written.
func TestPagesWithoutAStep(t *testing.T) {
	t.Parallel()
	t.Run("haproxy-without-draining", func(t *testing.T) {
		const name = "docs/guides/haproxy.md"
		repo, err := filepath.Abs("../../../..")
		proccluster.Must(t, err)
		text := readPage(t, os.DirFS(repo), name)
		text = replaceOnce(t, text, "  drain $old\n", "  lictor services deregister -id=web-$old\n")
		text = replaceOnce(t, text, "$ sort -u responses.log\nv1\nv2\n", "$ grep -m 1 502 responses.log\ncurl: (22) ... 502...\n")
		page, err := manual.Parse(name, text)
		proccluster.Must(t, err)
		startShell(t, repo).RunPage(t, page)
	})
}

func replaceOnce(t *testing.T, text, from, to string) string {
	t.Helper()
	if count := strings.Count(text, from); count != 1 {
		t.Fatalf("the page has %q %d times, want once", from, count)
	}
	return strings.Replace(text, from, to, 1)
}
