//go:build linux

package tiers

import (
	"os/exec"
	"regexp"
	"testing"
)

func TestStressCountsFailures(t *testing.T) {
	p := newProject(t)
	p.write(".ci/stress", readFile(t, ".ci/stress"))
	p.write("go.mod", "module example\n\ngo 1.26\n")
	p.write("a/a_test.go", `package a

import (
	"os"
	"testing"
)

func TestGood(t *testing.T) {}

func TestOnce(t *testing.T) {
	if os.Mkdir("failed", 0o700) == nil {
		t.Error("the cause")
	}
}
`)
	for _, c := range []struct {
		run, want string
		status    int
	}{
		{"Good", `^0 of \d+ runs failed`, 0},
		{"Once", `(?s)the cause.*\n1 of \d+ runs failed`, 1},
		{"Typo", "no test in a matches Typo", 2},
	} {
		stress := exec.Command("bash", ".ci/stress", "a", c.run, "0") // unlike p.shell, it keeps Go's environment and build cache
		stress.Dir = p.dir
		out, err := stress.CombinedOutput()
		if stress.ProcessState.ExitCode() != c.status || !regexp.MustCompile(c.want).Match(out) {
			t.Errorf("%s: %v\n%s", c.run, err, out)
		}
	}
}
