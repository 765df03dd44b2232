package main

import (
	"maps"
	"slices"
	"testing"
)

// requireRows fails for each member that has neither a row nor an exemption, and for each row or exemption that names no member.
func requireRows[Row any](t *testing.T, members []string, rows map[string]Row, exemptions map[string][]string) {
	t.Helper()
	listed := slices.Collect(maps.Keys(rows))
	for _, names := range exemptions {
		listed = append(listed, names...)
	}
	for _, member := range slices.Compact(slices.Sorted(slices.Values(members))) {
		if !slices.Contains(listed, member) {
			t.Errorf("%q needs a row, or an exemption with its reason", member)
		}
	}
	for _, name := range listed {
		if !slices.Contains(members, name) {
			t.Errorf("%q no longer exists: remove it", name)
		}
	}
}

// mustRun returns the output of a command line that must succeed.
func (a *targetAgent) mustRun(line string) string {
	a.t.Helper()
	code, out := a.run("", splitLine(line)...)
	if code != 0 {
		a.t.Fatalf("%s: exit code %d: %s", line, code, out)
	}
	return out
}
