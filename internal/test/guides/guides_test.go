//go:build guides && linux

package guides

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPages(t *testing.T) {
	repo, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	pages, err := fs.Glob(os.DirFS(repo), "docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no pages: %v", err)
	}
	for _, page := range append(pages, "README.md") {
		text, err := os.ReadFile(filepath.Join(repo, page))
		if err != nil {
			t.Fatal(err)
		}
		hasDirective := slices.ContainsFunc(strings.Split(string(text), "\n"), directiveLine.MatchString)
		if !hasDirective && page != "README.md" && path.Dir(page) != "docs/guides" {
			continue
		}
		// A slash in the name would start another level of the -run pattern.
		t.Run(strings.ReplaceAll(page, "/", "."), func(t *testing.T) {
			t.Parallel()
			steps, err := parsePage(string(text))
			if err != nil {
				t.Fatalf("%s: %v", page, err)
			}
			runPage(startShell(t, repo), page, steps)
		})
	}
}

// runPage stops at the first step that fails, because later steps depend on it.
func runPage(s *shell, page string, steps []step) {
	type terminal struct {
		step
		path string
	}
	var terminals []terminal
	fail := func(failed step, problem, printed string) {
		for _, term := range terminals {
			output := s.read(term.path)
			s.t.Logf("the terminal of line %d ends with:\n%s", term.line, output[max(0, len(output)-1000):])
		}
		s.t.Fatalf("%s:%d: %s\n%s\n--- the page shows:\n%s--- it printed:\n%s", page, failed.line, problem, failed.text, failed.output, printed)
	}
	for _, next := range steps {
		switch next.kind {
		case saveFile:
			file := filepath.Join(s.dir, next.file)
			s.check(os.MkdirAll(filepath.Dir(file), 0o755))
			s.check(os.WriteFile(file, []byte(next.text), 0o644))
		case runTerminal:
			terminals = append(terminals, terminal{next, s.background(next.text)})
		default:
			printed, ok := runStep(s, next)
			if !ok {
				fail(next, "the command failed or its output differs", printed)
			}
		}
	}
	for _, term := range terminals {
		if term.output != "" && !eventually(func() bool { return matches(term.output, s.read(term.path)) }) {
			fail(term.step, "the terminal's output differs", s.read(term.path))
		}
	}
}

// runStep runs a script, command or condition. It returns the last output, and reports whether the step did what the page says.
func runStep(s *shell, next step) (printed string, ok bool) {
	attempt := func() bool {
		var succeeded bool
		printed, succeeded = s.run(next.text)
		if next.kind != runCommand {
			return succeeded
		}
		return matches(next.output, printed) && (succeeded || next.output != "")
	}
	if next.kind == waitUntil || (next.kind == runCommand && isRead(next.text)) {
		ok = eventually(attempt)
	} else {
		ok = attempt()
	}
	return printed, ok
}

// eventually reports whether condition became true within stepTimeout.
func eventually(condition func() bool) bool {
	deadline := time.Now().Add(stepTimeout)
	for pause := 50 * time.Millisecond; !condition(); pause = min(2*pause, time.Second) {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

func TestShellKeepsStateAndReportsAnyFailure(t *testing.T) {
	s := startShell(t, t.TempDir())
	_, ok := s.run("A=1\nfalse\ntrue")
	if ok {
		t.Error("a block with a failed command succeeded")
	}
	printed, ok := s.run("false || echo $A; echo 2 >&2")
	if !ok || printed != "1\n2\n" {
		t.Errorf("got %q, %v", printed, ok)
	}
}
