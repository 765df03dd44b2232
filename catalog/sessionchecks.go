package catalog

import "lictor/internal/state"

// TypeSession is the type of a catalog check that passes while its node has a session named Definition.SessionName.
const TypeSession = "session"

// FollowsSession reports whether the check's status follows the sessions with this name.
func (c *Check) FollowsSession(name string) bool {
	return name != "" && c.Type == TypeSession && c.Definition.SessionName == name
}

func (c *Check) sessionKey() string {
	if !c.FollowsSession(c.Definition.SessionName) {
		return ""
	}
	return state.FoldKey(c.Node, c.Definition.SessionName)
}

// SessionChecks returns the checks of a node that follow the sessions with this name.
func SessionChecks(tx *state.Tx, node, name string) []*Check {
	if name == "" {
		return nil
	}
	var found []*Check
	for c := range checks.Each(tx, "session", state.FoldKey(node, name)) {
		if c.FollowsSession(name) { // the index ignores letter case
			found = append(found, c)
		}
	}
	return found
}
