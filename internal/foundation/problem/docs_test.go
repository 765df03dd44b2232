package problem

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate "+docsFile)

const docsFile = "docs/reference/problems.md"

// TestDocs requires a section in the manual for each code.
func TestDocs(t *testing.T) {
	want, path := referencePage(t), "../../../"+docsFile
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(path); err != nil || string(have) != want {
		t.Errorf("%s does not match Kinds (%v); run: go test ./internal/foundation/problem -run TestDocs -update", docsFile, err)
	}
}

// codeWords matches the configuration keys and variables in advice.
var codeWords = regexp.MustCompile(`\b[\w.]*_[\w.]*\w`)

func referencePage(t *testing.T) string {
	intro, err := os.ReadFile("testdata/intro.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	page := string(intro)
	for _, k := range Kinds() {
		when := "at once"
		if k.After != AtOnce {
			when = fmt.Sprintf("after %.0f s", cmp.Or(k.After, defaultAfter).Seconds())
		}
		if k.NeedsAction {
			when += ", alerts"
		}
		text := fmt.Sprintf("%s%s (%s). %s", strings.ToUpper(k.Summary[:1]), k.Summary[1:], when, k.Advice)
		page += fmt.Sprintf("\n## %s\n\n%s\n", k.Code, codeWords.ReplaceAllString(text, "`$0`"))
	}
	return page
}
