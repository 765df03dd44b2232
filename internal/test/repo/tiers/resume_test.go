//go:build linux

package tiers

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"lictor/internal/test/kit/tier"
)

// A project is a git repository with the real runner, and steps that only record their names.
// A step also runs the file of its name beside the repository, if there is one.
type project struct {
	t   *testing.T
	dir string
}

const everyStep = "first a tool b all"

func newProject(t *testing.T) project {
	tier.Slow(t)
	t.Parallel()
	p := project{t, filepath.Join(t.TempDir(), "repo")}
	for _, name := range []string{".ci/run", ".ci/results", ".ci/affected", ".ci/changed", ".ci/failures"} {
		p.write(name, readFile(t, name))
	}
	p.write(".ci/isolate", "#!/bin/sh\nexec \"$@\"\n")
	p.write(".ci/steps", "first always full - make first\na early full - make a\nb lanes full tool make b\nall alone full - make all\n"+
		"lint alone changed - make lint\n")
	p.write(".ci/paths", "# STEP PATH...\na a\na docs/*.md\nb b\n")
	p.write("go.mod", "module lictor\ngo 1.26\n")
	p.write("Makefile", ".PHONY: a b\nfirst tool a b all lint:\n\techo $@ >>../ran; test ! -e ../$@ || sh ../$@\n\t: go test ./$(@:all=...)\n")
	p.write("a/a_test.go", "package a // reads docs/page.md\n")
	p.write("b/b_test.go", "package b\n")
	p.shell(0, "chmod +x .ci/* && git init -q")
	p.commit()
	return p
}

func (p project) write(name, text string) {
	path := filepath.Join(p.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		p.t.Fatal(err)
	}
	// A process that another test forks meanwhile would keep the file open for writing, and a script could not be started.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		p.t.Fatal(err)
	}
}

func (p project) commit() {
	p.shell(0, "git add -A && git -c user.name=test -c user.email=test@example.com commit -qm change")
}

func (p project) shell(status int, script string) string {
	p.t.Helper()
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir, cmd.SysProcAttr = p.dir, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TOOLS=" + filepath.Dir(p.dir), "TMPDIR=" + filepath.Dir(p.dir)}
	for _, name := range []string{"HOME", "GOCACHE", "GOFLAGS", "CGO_ENABLED"} { // so that Go finds the standard library in its build cache
		cmd.Env = append(cmd.Env, name+"="+os.Getenv(name))
	}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status {
		p.t.Fatalf("%s: %v, want exit status %d\n%s", script, err, status, out)
	}
	return string(out)
}

// run checks the exit status of a full run, the steps that ran, and patterns in its output.
func (p project) run(arguments string, status int, steps string, patterns ...string) {
	p.t.Helper()
	p.runTier("full "+arguments, status, steps, patterns...)
}

// runTier is like run, with the tier among the arguments.
func (p project) runTier(arguments string, status int, steps string, patterns ...string) {
	p.t.Helper()
	out := p.shell(status, ": >../ran; exec env --default-signal .ci/run "+arguments)
	if ran := strings.TrimSpace(p.shell(0, "xargs <../ran")); ran != steps {
		p.t.Fatalf("%q ran %q, want %q\n%s", arguments, ran, steps, out)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			p.t.Fatalf("%q did not print %s\n%s", arguments, pattern, out)
		}
	}
}

func TestInterruptedRunResumes(t *testing.T) {
	for signal, status := range map[string]int{"INT": 3, "TERM": 3, "KILL": -1} {
		t.Run(signal, func(t *testing.T) {
			p := newProject(t)
			p.write("../b", "kill -s "+signal+" 0")
			p.run("", status, "first a tool b")
			p.write("../b", "")
			p.run("--resume", 0, "first tool b all", `a +ok +[0-9a-f]{12} `, `b +interrupted`)
			p.run("--resume", 0, "")
		})
	}
}

func TestFailureStaysVisible(t *testing.T) {
	p := newProject(t)
	p.write("../a", "echo the cause; false")
	p.run("", 1, everyStep, `(?s)last lines of a.*the cause`)
	p.write("../a", "")
	p.run("--resume", 0, "first a", `a +ok`, `a +FAILED .*\.log`)
	p.run("--resume", 0, "", `a +FAILED`)
	p.shell(0, "grep -q 'the cause' ../results/full-*/a/*.log")

	// Without --resume a valid result skips nothing, and a later failure ends it.
	p.write("../b", "false")
	p.shell(1, "SEED=$(cat ../results/full.seed) .ci/run full b")
	p.run("--resume", 1, "first tool b")
}

func TestStepWaitsForItsSetup(t *testing.T) {
	p := newProject(t)
	p.write("../tool", "false")
	p.run("a", 0, "first a")
	p.run("", 1, "first a tool all", `b +not started`)
	p.write("../tool", "")
	p.run("--resume", 0, "first tool b", `tool +FAILED`)
}

func TestTimeLimit(t *testing.T) {
	p := newProject(t)
	p.run("--for 0s", 3, "", `all +not started`, `to continue: SEED=\d+ .ci/run full --resume`)
	p.run("--resume --for 60m", 0, everyStep)
	p.run("--for 60", 2, "", "needs a time")
	p.run("--resum", 2, "", "unknown argument")
	p.run("--list", 0, "", "^a\nb\nall\n$")
}

func TestChangesEndResults(t *testing.T) {
	p := newProject(t)
	p.run("", 0, everyStep)
	for _, change := range []struct{ file, steps string }{
		{"b/b_test.go", "first tool b all"},
		{"bb/b_test.go", "first all"},
		{"docs/page.md", "first a all"},
		{"c/testdata/page.md", everyStep},
		{"c/c.go", everyStep},
	} {
		p.write(change.file, "package changed")
		p.run("--resume", 2, "", "uncommitted changes")
		p.commit()
		p.run("--resume", 0, change.steps)
	}
	p.shell(0, "git mv c/c.go c/c_test.go")
	p.commit()
	p.run("--resume", 0, everyStep)
}

func TestResultOfAnotherStateIsNotValid(t *testing.T) {
	p := newProject(t)
	for _, variable := range []string{"RUN=TestOne", "SEEDS=1", "LICTOR=/usr/bin/lictor"} {
		p.shell(0, variable+" .ci/run full a")
		p.run("--resume a", 0, "first a")
	}

	p.write("../b", "touch uncommitted")
	p.run("", 0, everyStep)
	p.shell(0, "rm uncommitted ../b")
	p.run("--resume", 0, "first tool b all")
}

func TestNamedRunDoesNotReplaceTheWholeRun(t *testing.T) {
	p := newProject(t)
	p.write("../a", "false")
	p.run("", 1, everyStep)
	p.write("../a", "")
	p.run("a", 0, "first a")
	p.run("--resume a", 0, "")
	p.run("--resume", 0, "first a", `a +FAILED`)
}
