package tiers

import (
	"go/build/constraint"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/tier"
)

// measurements are the test functions that measure a machine. They need it for themselves, so no tier runs them.
var measurements = map[string]string{
	"internal/test/bench/overload.TestOverload": "make bench SUITE=siege",
	"internal/test/bench/overload.TestAttacker": "a child process of TestOverload",
}

// A testFunc is a top-level test or fuzz test.
type testFunc struct {
	name, dir, module string
	constraint        constraint.Expr // nil if the file has none
}

var (
	testDeclaration = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w*)\(\w+ \*testing\.[TF]\)`)
	buildLine       = regexp.MustCompile(`(?m)^//go:build .*`)
)

func allTests(t *testing.T) []testFunc {
	var tests []testFunc
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "node_modules", "testdata"}, entry.Name()):
			return fs.SkipDir
		case strings.HasSuffix(name, "_test.go"):
			tests = append(tests, testsOfFile(t, name)...)
		}
		return nil
	})
	if err != nil || len(tests) == 0 {
		t.Fatalf("found %d tests: %v", len(tests), err)
	}
	return tests
}

func testsOfFile(t *testing.T, name string) []testFunc {
	source := readFile(t, name)
	test := testFunc{dir: path.Dir(name), module: moduleOf(path.Dir(name))}
	if line := buildLine.FindString(source); line != "" {
		var err error
		if test.constraint, err = constraint.Parse(line); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	var tests []testFunc
	for _, match := range testDeclaration.FindAllStringSubmatch(source, -1) {
		test.name = match[1]
		tests = append(tests, test)
	}
	return tests
}

func moduleOf(dir string) string {
	if _, err := os.Stat(path.Join(root, dir, "go.mod")); err == nil || dir == "." {
		return dir
	}
	return moduleOf(path.Dir(dir))
}

func TestFullRunHasEveryTest(t *testing.T) {
	tier.Slow(t)
	commands := commandsOf(t, "full")
	for _, test := range allTests(t) {
		name := test.dir + "." + test.name
		if measurements[name] == "" && !slices.ContainsFunc(commands, func(c command) bool { return c.runs(test) }) {
			t.Errorf("no step of `.ci/run full` runs %s: see .ci/steps and internal/test/e2e/suites.mk", name)
		}
	}
}

// Some suites are scripts, which have no test function.
func TestFullRunHasEverySuite(t *testing.T) {
	steps := readFile(t, ".ci/steps")
	suites := regexp.MustCompile(`(?m)^e2e-([a-z0-9-]+):.* ## `).FindAllStringSubmatch(readFile(t, "internal/test/e2e/suites.mk"), -1)
	if len(suites) == 0 {
		t.Fatal("found no suite")
	}
	for _, suite := range suites {
		if !regexp.MustCompile(`full .*SUITE=` + suite[1] + `\s`).MatchString(steps) {
			t.Errorf(".ci/steps has no full step for the suite %s", suite[1])
		}
	}
}

// `go test` succeeds if -run matches nothing, so renaming a test could otherwise empty a step.
func TestGatePatternsMatchTests(t *testing.T) {
	tier.Slow(t)
	tests := allTests(t)
	for _, c := range commandsOf(t, "gate") {
		for _, pattern := range alternative.FindAllString(c.run, -1) {
			if !slices.ContainsFunc(tests, func(test testFunc) bool { return c.compiles(test) && selects(pattern, test.name) }) {
				t.Errorf("step %s: %q matches no test", c.step, pattern)
			}
		}
	}
}

func TestCommandSelection(t *testing.T) {
	test := testFunc{name: "TestA", dir: "x", module: ".", constraint: &constraint.TagExpr{Tag: "e2e"}}
	for recipe, want := range map[string]bool{
		"go test -tags a,e2e -run '' ./x":        true,
		"go test -tags e2e -run 'B/C|A/D' ./...": true,
		"go test ./...":                          false,
		"go test -tags e2e ./y":                  false,
		"go test -tags e2e -short ./x":           false,
		"go test -tags e2e -run 'B/(C|A)' ./x":   false,
		"go test -tags e2e -skip A ./x":          false,
		"cd other && go test -tags e2e ./...":    false,
	} {
		if got := parseCommand("step", recipe).runs(test); got != want {
			t.Errorf("%s: runs = %t, want %t", recipe, got, want)
		}
	}
}
