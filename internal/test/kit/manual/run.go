package manual

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// RunPage runs the steps of a page. It fails the test at the first step that fails, because later steps depend on it.
func (s *Shell) RunPage(t testing.TB, page *Page) {
	t.Helper()
	type terminal struct {
		step
		path string
	}
	var terminals []terminal
	fail := func(failed step, problem, printed string) {
		for _, term := range terminals {
			output := read(t, term.path)
			t.Logf("the terminal of line %d ends with:\n%s", term.line, output[max(0, len(output)-1000):])
		}
		t.Fatalf("%s:%d: %s\n%s\n--- the page shows:\n%s--- it printed:\n%s", page.name, failed.line, problem, failed.text, failed.output, printed)
	}
	for _, next := range page.steps {
		switch next.kind {
		case saveFile:
			file := filepath.Join(s.dir, next.file)
			proccluster.Must(t, os.MkdirAll(filepath.Dir(file), 0o755))
			proccluster.Must(t, os.WriteFile(file, []byte(next.text), 0o644))
		case copyFile:
			s.copyToHosts(t, next)
		case runOnHosts:
			s.runOnHosts(t, page.name, next)
		case runTerminal:
			terminals = append(terminals, terminal{next, s.background(t, next.text)})
		default:
			printed, ok := s.runStep(t, next)
			t.Logf("%s:%d: %s\n%s", page.name, next.line, next.text, printed)
			if !ok {
				fail(next, "the command failed or its output differs", printed)
			}
		}
	}
	for _, term := range terminals {
		if term.output != "" && !eventually(func() bool { return matches(term.output, read(t, term.path)) }) {
			fail(term.step, "the terminal's output differs", read(t, term.path))
		}
	}
}

// runStep runs a script, command or condition. It returns the last output, and reports whether the step did what the page says.
func (s *Shell) runStep(t testing.TB, next step) (printed string, ok bool) {
	attempt := func() bool {
		var succeeded bool
		printed, succeeded = s.Run(t, next.text)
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

// eventually reports whether condition became true within proccluster.Timeout. Each attempt starts processes, so it adds a pause.
func eventually(condition func() bool) bool {
	pause := 25 * time.Millisecond
	return proccluster.Poll(proccluster.Timeout, func() error {
		if condition() {
			return nil
		}
		pause = min(2*pause, time.Second)
		time.Sleep(pause)
		return errors.New("not yet")
	}) == nil
}
