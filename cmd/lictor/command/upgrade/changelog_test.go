package upgrade

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/foundation/release"
)

var update = flag.Bool("update", false, "regenerate the upgrade notes in docs/changelog")

const repository = "../../../../"

// changelogHeadings are the sections that a release's page may have, in order.
var changelogHeadings = []string{
	"Security", "Upgrading", "Servers", "Agents, health checks and DNS", "KV", "ACLs and HTTP API", "Quotas",
	"Service mesh", "Certificates", "Kubernetes", "Migration from Consul", "Web UI", "Metrics and logs", "Configuration, CLI and packages",
}

func changelogPage(version string) string { return "docs/changelog/" + version + ".md" }

func readPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(repository + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestChangelogPagesAreIndexedAndHaveKnownHeadings(t *testing.T) {
	pages := []string{changelogPage(firstRelease)}
	for _, s := range steps() {
		pages = append(pages, changelogPage(s.to))
	}
	index := readPage(t, "CHANGELOG.md")
	for _, page := range pages {
		if !strings.Contains(index, "]("+page+")") {
			t.Errorf("CHANGELOG.md has no link to %s", page)
		}
		var headings []string
		for line := range strings.Lines(readPage(t, page)) {
			if heading, ok := strings.CutPrefix(line, "## "); ok {
				headings = append(headings, strings.TrimSpace(heading))
			} else if strings.HasPrefix(line, "###") && (len(headings) == 0 || headings[len(headings)-1] != "Upgrading") {
				t.Errorf("%s: found %q, but only Upgrading may have subsections", page, line)
			}
		}
		want := slices.DeleteFunc(slices.Clone(changelogHeadings), func(h string) bool { return h != "Upgrading" && !slices.Contains(headings, h) })
		if !slices.Equal(headings, want) {
			t.Errorf("%s has the headings %q, want %q", page, headings, want)
		}
	}
}

// TestChangelog verifies that each "Upgrading from" section of the changelog has the notes of its step.
func TestChangelog(t *testing.T) {
	nextHeading := regexp.MustCompile(`\n###? `)
	for _, s := range steps() {
		page, heading := changelogPage(s.to), "\n### Upgrading from "+s.from+"\n"
		have := readPage(t, page)
		head, rest, _ := strings.Cut(have, heading)
		next := nextHeading.FindStringIndex(rest)
		if next == nil {
			t.Fatalf("%s needs the heading %q, followed by another section", page, strings.TrimSpace(heading))
		}
		want := head + heading + changelogSection(s) + rest[next[0]:]
		if *update {
			if err := os.WriteFile(repository+page, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if have != want {
			t.Errorf("%s does not match the notes; run: go test ./cmd/lictor/command/upgrade -run TestChangelog -update", page)
		}
	}
}

func changelogSection(s step) string {
	if len(s.areas) == 0 {
		return "\n<!-- Generated from cmd/lictor/command/upgrade/notes.go. -->\n\nThere are no upgrade notes.\n"
	}
	relativeLinks := strings.NewReplacer("](docs/", "](../", "](", "](../../")
	var b strings.Builder
	fmt.Fprintf(&b, "\n<!-- Generated from cmd/lictor/command/upgrade/notes%s.go. -->\n", strings.ReplaceAll(s.to, ".", ""))
	for _, a := range s.areas {
		fmt.Fprintf(&b, "\n#### %s\n\n", a.title)
		for _, n := range a.notes {
			fmt.Fprintf(&b, "- *%s:* %s\n", n.when, relativeLinks.Replace(n.text))
		}
	}
	return b.String()
}

func TestStepsLeadToTheCurrentRelease(t *testing.T) {
	reached, ids := firstRelease, map[string]bool{}
	for _, s := range steps() {
		if s.from != reached {
			t.Errorf("the step to %s starts at %s, want %s", s.to, s.from, reached)
		}
		reached = s.to
		for _, a := range s.areas {
			for _, n := range a.notes {
				if ids[n.id] {
					t.Errorf("two notes have the ID %s", n.id)
				}
				ids[n.id] = true
			}
		}
	}
	if reached != release.Current {
		t.Errorf("the last step leads to %s, want %s", reached, release.Current)
	}
}
