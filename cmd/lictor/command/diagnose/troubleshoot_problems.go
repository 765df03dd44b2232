package diagnose

import (
	"context"
	"fmt"
	"slices"
	"time"

	"lictor/internal/foundation/problem"
)

// noteProblems prints what keeps failing on the agent, once in a run. It prints only root causes, which the agent lists first.
func (d *diagnosis) noteProblems(ctx context.Context) {
	if d.problems != nil {
		return
	}
	d.problems = []problem.Problem{}
	if d.client.Get(ctx, "/v1/agent/problems", nil, &d.problems) != nil {
		return // older agents and Consul lack the endpoint, and the other requests report any other failure
	}
	for _, p := range d.problems {
		if p.CausedBy == "" {
			d.note("%s\n       %s", describeProblem(p), p.Advice)
		}
	}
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
	const layout = "2006-01-02 15:04:05 MST"
	when := "once, at " + p.Last.Local().Format(layout)
	if p.Count > 1 {
		when = fmt.Sprintf("%d times in %s, last at %s", p.Count, p.Last.Sub(p.Since).Round(time.Second), p.Last.Local().Format(layout))
	}
	return fmt.Sprintf("%s: %s [%s, %s]", text, p.Error, p.Code, when)
}
