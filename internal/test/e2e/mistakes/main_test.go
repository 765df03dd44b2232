//go:build e2e && linux

package mistakes

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/test/kit/proccluster"
)

// A row is one mistake. Its patterns are regular expressions, and an empty field requires nothing.
type row struct {
	name  string
	quick bool // TestQuick runs it

	// stage makes the mistake. It returns the host to ask, and a function that repairs the mistake, or nil.
	stage func(s *site) (ask *host, repair func())

	code    problem.Code // the agent must list it as a root cause
	cause   string       // must match the error of that problem, and the command's output without its "ok" lines
	command string       // the arguments of lictor, which runs on a terminal
	prints  string       // replaces cause for the command's output
	log     string       // must match a line of the log. With a code, that line must have the code
	never   string       // must match neither the log nor the command's output, once they name the cause

	// expires means that the problem ends only after minutes without a failure, so a repair is not checked against it.
	expires bool
}

func table() []row {
	return slices.Concat(basicRows(), gossipRows(), rpcRows(), taskRows(), hintRows())
}

func TestSlow(t *testing.T)  { runRows(t, false) }
func TestQuick(t *testing.T) { runRows(t, true) }

func runRows(t *testing.T, quick bool) {
	t.Parallel()
	for _, r := range table() {
		if r.quick == quick {
			t.Run(r.name, func(t *testing.T) {
				t.Parallel()
				r.run(newSite(t))
			})
		}
	}
}

func (r row) run(s *site) {
	if r.prints == "" {
		r.prints = r.cause
	}
	if r.code == "" && r.log == "" && (r.command == "" || r.prints == "") {
		s.t.Fatal("the row requires nothing")
	}
	h, repair := r.stage(s)
	if r.code != "" {
		s.eventually("the agent lists the problem", func() error { return r.listed(h) })
	}
	if r.log != "" {
		s.eventually("the log names the cause", func() error { return r.logged(h) })
	}
	var output string
	if r.command != "" {
		s.eventually("the command names the cause", func() error {
			output = h.lictor(r.command)
			return matches(r.prints, notesAndFindings(output))
		})
		s.t.Logf("$ lictor %s\n%s", r.command, output)
	}
	if r.never != "" {
		if found := regexp.MustCompile(".*(?:" + r.never + ").*").FindString(output + "\n" + h.Log()); found != "" {
			s.t.Errorf("nothing may match %q, but this does: %s", r.never, found)
		}
	}
	if repair != nil {
		starts := h.Starts()
		repair()
		r.checkRepaired(s, h, h.Starts() != starts)
	}
}

func (r row) checkRepaired(s *site, h *host, restarted bool) {
	if r.expires {
		return
	}
	if r.code != "" {
		s.eventually("the problem has gone", func() error {
			problems, err := h.problems()
			if slices.ContainsFunc(problems, func(p problem.Problem) bool { return p.Code == r.code }) {
				return fmt.Errorf("the agent lists %+v", problems)
			}
			return err
		})
	}
	if r.code != "" && r.log != "" && !restarted {
		s.eventually("the log has the recovery", func() error { return matches(`INFO.*`+r.attribute(), strings.Join(h.logLines(), "\n")) })
	}
	if r.command != "" && r.prints != "" {
		s.eventually("the command no longer names the cause", func() error {
			if output := notesAndFindings(h.lictor(r.command)); matches(r.prints, output) == nil {
				return fmt.Errorf("it prints:\n%s", output)
			}
			return nil
		})
	}
}

func (r row) listed(h *host) error {
	problems, err := h.problems()
	if err != nil {
		return err
	}
	for _, p := range problems {
		if p.Code == r.code && p.CausedBy == "" && matches(r.cause, p.Error) == nil {
			return nil
		}
	}
	return fmt.Errorf("no root cause %s with an error that matches %q in %+v", r.code, r.cause, problems)
}

func (r row) logged(h *host) error {
	for _, line := range h.logLines() {
		if matches(r.log, line) == nil && (r.code == "" || matches(r.attribute(), line) == nil) {
			return nil
		}
	}
	return fmt.Errorf("no line with the code %q matches %q", r.code, r.log)
}

// attribute returns the pattern of the row's code in a log line.
func (r row) attribute() string {
	return problem.Attribute + "=" + regexp.QuoteMeta(string(r.code)) + `(\s|$)`
}

func matches(pattern, text string) error {
	if !regexp.MustCompile(pattern).MatchString(text) {
		return fmt.Errorf("%q does not match:\n%s", pattern, text)
	}
	return nil
}

// notesAndFindings omits the successful steps and the lines of the log, which stay after a repair.
func notesAndFindings(output string) string {
	return regexp.MustCompile(`(?m)^(ok|log) .*\n`).ReplaceAllString(output, "")
}

// eventually waits for a condition. It polls slowly, because many rows wait at once.
func (s *site) eventually(description string, condition func() error) {
	s.t.Helper()
	proccluster.Eventually(s.t, description, proccluster.Every(time.Second, condition))
}
