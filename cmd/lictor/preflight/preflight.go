// Package preflight holds the upgrade notes of this release, and decides from a running cluster which of them apply.
// "lictor operator upgrade check" and "lictor migrate check" share it, and the checklist in docs/changelog is generated from it.
//
// Its predicates read only what the previous release and Consul both serve over HTTP, and the files of one agent.
package preflight

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// When to act on a note.
const (
	Before = "Before"
	During = "During"
	After  = "After"
)

// An Impact says what a change can do to those whom it affects.
type Impact int

const (
	// Minor changes stop nothing.
	Minor Impact = iota
	// Breaking changes can stop something that works, but no data shows whether they will, or whether the step was taken.
	Breaking
	// Blocking changes can stop something that works, and their predicate finds nothing once the step was taken.
	Blocking
)

// A Note is one step that an upgrade or a migration may need.
type Note struct {
	ID     string // stable, for scripts that read -format=json
	Area   string
	When   string
	Impact Impact
	// Text is Markdown, with links from the repository's root. Its first sentence must say whom it concerns.
	Text string

	onlyUpgrade bool      // Consul already behaves in the new way, or lacks the feature
	applies     predicate // nil if no data can decide
}

// A predicate describes the settings and objects that make a note apply. An error means that there may be others.
type predicate func(*Cluster) (triggers []string, err error)

// errUndecided is a predicate's way to leave a note to the operator, although nothing failed.
var errUndecided = errors.New("undecided")

// A Verdict says whether a note applies to a cluster.
type Verdict int

const (
	// NotApplicable means that the cluster is unaffected, or that the step was taken.
	NotApplicable Verdict = iota
	// Manual means that only the operator can decide.
	Manual
	// Unchecked means that the data which would decide could not be read.
	Unchecked
	// Applies means that the result has triggers.
	Applies
)

// A Result is a note with what was found out about it.
type Result struct {
	Note
	Verdict  Verdict
	Triggers []string // the settings and objects that make the note apply
	Err      error    // why the check is incomplete
}

// Blocks reports whether the step must be taken first.
func (r Result) Blocks() bool { return r.Verdict == Applies && r.Impact == Blocking }

// CheckUpgrade judges the notes for an upgrade from the previous release.
func (k *Cluster) CheckUpgrade() []Result { return k.judgeAll(Notes()) }

// CheckMigration judges the notes that are also differences from Consul.
func (k *Cluster) CheckMigration() []Result { return k.judgeAll(MigrationNotes()) }

func (k *Cluster) judgeAll(notes []Note) []Result {
	var results []Result
	for _, n := range notes {
		results = append(results, k.judge(n))
	}
	return results
}

func (k *Cluster) judge(n Note) Result {
	r := Result{Note: n, Verdict: Manual}
	if n.applies == nil {
		return r
	}
	r.Triggers, r.Err = n.applies(k)
	undecided := errors.Is(r.Err, errUndecided)
	if undecided {
		r.Err = nil
	}
	switch {
	case len(r.Triggers) > 0:
		r.Verdict = Applies
	case r.Err != nil:
		r.Verdict = Unchecked
	case !undecided:
		r.Verdict = NotApplicable
	}
	return r
}

var markdownLink = regexp.MustCompile(`\[([^\]]+)\]\(([^)]+)\)`)

// PlainText converts the note's text for a terminal. The targets of its links follow the text.
func (n Note) PlainText() string {
	var pages []string
	for _, link := range markdownLink.FindAllStringSubmatch(n.Text, -1) {
		pages = append(pages, link[2])
	}
	text := strings.ReplaceAll(markdownLink.ReplaceAllString(n.Text, "$1"), "**", "")
	if len(pages) > 0 {
		text += " See " + strings.Join(pages, " and ")
	}
	return text
}

// found returns one trigger that lists the names, or none if there are no names. It omits none, because each needs the step.
func found(subject string, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s: %q", subject, slices.Compact(slices.Sorted(slices.Values(names))))}
}

// foundIf returns one trigger if the condition holds.
func foundIf(condition bool, format string, args ...any) []string {
	if !condition {
		return nil
	}
	return []string{fmt.Sprintf(format, args...)}
}
