package troubleshoot

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/problem"
)

const timeLayout = "2006-01-02 15:04:05 MST"

// noteProblems reads what keeps failing on the agent, and prints the root causes that this run has not shown yet. It holds back
// those whose error is among the expected ones, because a finding may follow.
func (d *diagnosis) noteProblems(ctx context.Context, expected ...string) {
	d.problems = []problem.Problem{}
	if d.client.Get(ctx, "/v1/agent/problems", nil, &d.problems) != nil {
		return // Consul lacks the endpoint, and the other requests report any other failure
	}
	where := ""
	if d.datacenter != "" {
		where = "on this agent, not in " + d.datacenter + ": "
	}
	for _, p := range d.problems {
		hasError := func(text string) bool { return strings.Contains(strings.Join(strings.Fields(text), " "), p.Error) }
		if p.CausedBy != "" || d.noted(p) || slices.Contains(d.explained, p.Code) || slices.ContainsFunc(expected, hasError) {
			continue
		}
		d.notes = append(d.notes, p)
		d.advise(finding{where + describeProblem(p), p.Advice})
	}
}

func (d *diagnosis) noted(p problem.Problem) bool {
	return slices.ContainsFunc(d.notes, func(n problem.Problem) bool { return n.Code == p.Code && n.Subject == p.Subject })
}

// cause returns a sentence for a finding that p explains. It does not repeat the error of a note.
func (d *diagnosis) cause(p problem.Problem) string {
	if d.noted(p) {
		return fmt.Sprintf("The cause is in the note on %s above.", p.Code)
	}
	return "Cause: " + describeProblem(p) + "\n" + p.Advice
}

// problem returns the agent's first problem with one of the codes.
func (d *diagnosis) problem(codes ...problem.Code) (problem.Problem, bool) {
	i := slices.IndexFunc(d.problems, func(p problem.Problem) bool { return slices.Contains(codes, p.Code) })
	if i < 0 {
		return problem.Problem{}, false
	}
	return d.problems[i], true
}

func describeProblem(p problem.Problem) string {
	text := p.Summary
	if p.Subject != "" {
		text += " (" + p.Subject + ")"
	}
	when := "once, at " + p.Last.Local().Format(timeLayout)
	if p.Count > 1 {
		when = fmt.Sprintf("%d times in %s, last at %s", p.Count, p.Last.Sub(p.Since).Round(time.Second), p.Last.Local().Format(timeLayout))
	}
	return fmt.Sprintf("%s: %s [%s, %s]", text, p.Error, p.Code, when)
}
