package session

import (
	"fmt"

	"lictor/catalog"
	"lictor/internal/state"
)

// passChecks sets the checks that follow a new session to passing. Check output is public, so it omits the session ID.
func passChecks(tx *state.Tx, s *Session) {
	for _, c := range catalog.SessionChecks(tx, s.Node, s.Name) {
		setCheck(tx, *c, catalog.Passing, fmt.Sprintf("Session %q is active", s.Name))
	}
}

// failChecks sets the checks that follow an invalidated session to critical, unless its node has another session of that
// name. Cascade then invalidates the sessions that are bound to these checks.
func failChecks(tx *state.Tx, s *Session) {
	checks := catalog.SessionChecks(tx, s.Node, s.Name)
	if len(checks) == 0 {
		return
	}
	for other := range Sessions.Each(tx, "node", state.FoldKey(s.Node)) {
		if other.Name == s.Name {
			return
		}
	}
	for _, c := range checks {
		setCheck(tx, *c, catalog.Critical, fmt.Sprintf("Session %q was invalidated", s.Name))
	}
}

func setCheck(tx *state.Tx, c catalog.Check, status, output string) {
	c.Status, c.Output = status, output
	catalog.PutCheck(tx, c.Node, &c)
}
