package upgrade

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"lictor/internal/foundation/release"
)

var update = flag.Bool("update", false, "regenerate the upgrade notes in CHANGELOG.md")

const changelogPath = "../../../../CHANGELOG.md"

// TestChangelog verifies that each "Upgrading from" section of the changelog has the notes of its step.
func TestChangelog(t *testing.T) {
	have, err := os.ReadFile(changelogPath)
	if err != nil {
		t.Fatal(err)
	}
	want := string(have)
	for _, s := range steps() {
		heading := "\n### Upgrading from " + s.from + "\n"
		head, section, hasHeading := strings.Cut(want, heading)
		_, tail, hasNext := strings.Cut(section, "\n### ")
		if !hasHeading || !hasNext {
			t.Fatalf("the entry of %s needs the heading %q, followed by another section", s.to, strings.TrimSpace(heading))
		}
		want = head + heading + changelogSection(s) + "\n### " + tail
	}
	if *update {
		if err := os.WriteFile(changelogPath, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(have) != want {
		t.Error("CHANGELOG.md does not match the notes; run: go test ./cmd/lictor/command/upgrade -run TestChangelog -update")
	}
}

func changelogSection(s step) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n<!-- Generated from cmd/lictor/command/upgrade/notes%s.go. -->\n", strings.ReplaceAll(s.to, ".", ""))
	for _, a := range s.areas {
		fmt.Fprintf(&b, "\n#### %s\n\n", a.title)
		for _, n := range a.notes {
			fmt.Fprintf(&b, "- *%s:* %s\n", n.when, n.text)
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
