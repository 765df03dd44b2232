package architecture

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// maxManualWords limits the pages that users read. Algorithms, formats and rare cases belong in docs/internals or in a DESIGN.md.
const maxManualWords = 45_000

var generatedReferences = []string{
	"docs/reference/api-types.md",
	"docs/reference/cli.md",
	"docs/reference/config.md",
	"docs/reference/endpoints.md",
	"docs/reference/metrics.md",
}

// isManualPage reports whether the Markdown file at name is a hand-written page for users.
func isManualPage(name string) bool {
	if strings.HasPrefix(name, "docs/internals/") || slices.Contains(generatedReferences, name) {
		return false
	}
	return name == "README.md" || strings.HasPrefix(name, "docs/")
}

// Words are counted as by wc -w, so code blocks and table borders count too.
func TestManualIsShort(t *testing.T) {
	repo := os.DirFS("../../../..")
	var total int
	var counts strings.Builder
	for _, name := range slices.Sorted(maps.Keys(markdownPages(t, repo))) {
		if !isManualPage(name) {
			continue
		}
		text, err := fs.ReadFile(repo, name)
		if err != nil {
			t.Fatal(err)
		}
		words := len(strings.Fields(string(text)))
		total += words
		fmt.Fprintf(&counts, "\n%6d %s", words, name)
	}
	if total == 0 {
		t.Fatal("found no page of the manual")
	}
	if total > maxManualWords {
		t.Errorf("the manual has %d words, want at most %d: remove rare cases, or move them beside the code%s", total, maxManualWords, &counts)
	}
}
