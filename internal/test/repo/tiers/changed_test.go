//go:build linux

package tiers

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/tier"
)

func TestChangedRunsWhatItsPathsSelect(t *testing.T) {
	p := newProject(t)
	p.shell(0, "git branch base")
	p.runTier("changed base", 0, "first lint")

	p.write("b/code.go", "package b")
	p.runTier("changed base", 0, "first tool b lint")
	p.commit()
	p.write("docs/page.md", "changed")
	p.runTier("changed base", 0, "first a tool b lint")
	p.runTier("changed HEAD", 0, "first a lint")

	p.write("../a", "false")
	p.runTier("changed base", 1, "first a tool b lint", `to continue: SEED=\d+ .ci/run changed [0-9a-f]{12} --resume`)
	p.runTier("changed", 2, "", "needs the commit")
	p.runTier("changed unknown", 2, "", "needs the commit")
}

func TestChangedPackages(t *testing.T) {
	p := newProject(t)
	p.write("c/c.go", "package c")
	p.write("module/go.mod", "module other")
	p.write("module/d/d.go", "package d")
	p.commit()
	for _, c := range []struct{ change, module, want string }{
		{"touch a/notes.txt", ".", ""},
		{"echo >>a/a_test.go", ".", "lictor/a"},
		{"mkdir -p b/testdata/x && touch b/testdata/x/input", ".", "lictor/a lictor/b"},
		{"rm -r c && echo >>module/d/d.go", ".", "lictor/a lictor/b"},
		{"true", "module", "other/d"},
	} {
		got := strings.TrimSpace(p.shell(0, c.change+" && .ci/changed packages HEAD "+c.module))
		if got != c.want {
			t.Errorf("after %q, %s has the changed packages %q, want %q", c.change, c.module, got, c.want)
		}
	}
}

func TestPathsCoverEverySuiteAndExist(t *testing.T) {
	tier.Slow(t)
	suiteOf := map[string]string{}
	for _, s := range stepsOf(t, "full") {
		suiteOf[s.name] = regexp.MustCompile(`SUITE=\S+`).FindString(s.makeArguments)
	}
	// The gate runs all of these.
	covered := []string{"", "SUITE=api", "SUITE=conformance", "SUITE=fixtures"}
	for line := range strings.Lines(readFile(t, ".ci/paths")) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0] == "#" {
			continue
		}
		suite, exists := suiteOf[fields[0]]
		if !exists {
			t.Errorf("the full run has no step %s", fields[0])
		}
		covered = append(covered, suite)
		for _, path := range fields[1:] {
			list := exec.Command("git", "-C", root, "ls-files", "--error-unmatch", "--", strings.TrimPrefix(path, ":!"))
			if err := list.Run(); err != nil {
				t.Errorf("step %s: no file matches %s: %v", fields[0], path, err)
			}
		}
	}
	for step, suite := range suiteOf {
		if !slices.Contains(covered, suite) {
			t.Errorf(".ci/paths has no row for the step %s", step)
		}
	}
}

func TestLintRefusesToCheckNothing(t *testing.T) {
	p := newProject(t)
	p.write(".ci/lint", readFile(t, ".ci/lint"))
	p.shell(2, "bash .ci/lint")
	p.shell(2, "bash .ci/lint --vet")
}
