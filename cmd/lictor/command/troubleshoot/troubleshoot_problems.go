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

// readProblems reads what keeps failing on the agent.
func (d *diagnosis) readProblems(ctx context.Context) {
	d.problems = []problem.Problem{}
	_ = d.client.Get(ctx, "/v1/agent/problems", nil, &d.problems) // Consul lacks the endpoint, and the other requests report any other failure
}

// noteProblems adds a note for each root cause that no finding includes. Consecutive notes with the same advice share it.
func (d *diagnosis) noteProblems() {
	where := ""
	if d.datacenter != "" {
		where = "on this agent, not in " + d.datacenter + ": "
	}
	notes := slices.DeleteFunc(slices.Clone(d.problems), func(p problem.Problem) bool { return p.CausedBy != "" || d.isReported(p) })
	for i, p := range notes {
		if i+1 < len(notes) && notes[i+1].Advice == p.Advice && !d.asJSON {
			p.Advice = ""
		}
		d.advise(finding{where + describeProblem(p), p.Advice})
	}
}

// isReported reports whether a finding explains or includes p.
func (d *diagnosis) isReported(p problem.Problem) bool {
	isSame := func(other problem.Problem) bool { return other.Code == p.Code && other.Subject == p.Subject }
	hasError := func(text string) bool { return strings.Contains(strings.Join(strings.Fields(text), " "), p.Error) }
	return slices.Contains(d.explained, p.Code) || slices.ContainsFunc(d.cited, isSame) || slices.ContainsFunc(d.findings, hasError)
}

// causedBy returns the finding for a failure that p explains. p then gets no note.
func (d *diagnosis) causedBy(failure string, p problem.Problem) finding {
	d.cited = append(d.cited, p)
	return finding{failure + ": " + describeProblem(p), p.Advice}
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
