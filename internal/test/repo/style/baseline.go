package main

import (
	"fmt"
	"slices"
	"strings"
)

const baselineHeader = "# Findings in code that is older than the style rules: FILE RULE COUNT. Never add to it. See internal/test/repo/style.\n"

// A baseline holds how many findings each file may have.
type baseline map[subject]int

func parseBaseline(text string) (baseline, error) {
	b := baseline{}
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var s subject
		var count int
		if _, err := fmt.Sscan(line, &s.file, &s.rule, &count); err != nil {
			return nil, fmt.Errorf("line %q is not FILE RULE COUNT: %w", line, err)
		}
		b[s] = count
	}
	return b, nil
}

func (b baseline) String() string {
	var lines []string
	for s, count := range b {
		lines = append(lines, fmt.Sprintln(s.file, s.rule, count))
	}
	slices.Sort(lines)
	return baselineHeader + strings.Join(lines, "")
}

// lower reduces each count to the number of findings. It never raises or adds one.
func (b baseline) lower(found findings) {
	for s, count := range b {
		b[s] = min(count, len(found[s]))
		if b[s] == 0 {
			delete(b, s)
		}
	}
}

// compare returns a message for each finding in a file that has too many, and for each count that leaves room for new findings.
func (b baseline) compare(found findings) (problems []string) {
	for s, lines := range found {
		if len(lines) <= b[s] {
			continue
		}
		note := ""
		if b[s] > 0 {
			note = fmt.Sprintf(" (%d of the %d in this file are older, and may stay)", b[s], len(lines))
		}
		for _, line := range lines {
			problems = append(problems, fmt.Sprintf("%s:%d: %s%s", s.file, line, advice[s.rule], note))
		}
	}
	for s, count := range b {
		if len(found[s]) < count {
			problems = append(problems, fmt.Sprintf("%s: fewer %s findings than in the baseline: run go run ./internal/test/repo/style -update", s.file, s.rule))
		}
	}
	slices.Sort(problems)
	return problems
}
