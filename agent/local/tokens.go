package local

import (
	"cmp"

	"lictor/catalog"
)

// Tokens are the agent's own secrets. They can be rotated at any time, so they are looked up for each request and never
// stored in a registration.
type Tokens struct {
	Agent   string // for the node, and for removing catalog entries that are not registered here
	Default string // for registrations without a token
	// ConfigFile replaces Default for registrations from configuration files.
	ConfigFile string
}

// forEntry returns the entry's own token or the config file token, or "" if neither applies.
func (t Tokens) forEntry(e *entry) string {
	if e.source == File {
		return cmp.Or(e.token, t.ConfigFile)
	}
	return e.token
}

// checkToken returns the token that syncs a check, or "" for the default token. A check without a token uses the current
// token of its service. Node maintenance without a token, as adopted from the catalog, uses the agent token.
func (t *table) checkToken(c *check, tokens Tokens) string {
	token := tokens.forEntry(&c.entry)
	if token == "" && c.row.CheckID == catalog.NodeMaintenanceID {
		return tokens.Agent
	}
	if s := t.services[c.row.ServiceID]; s != nil && token == "" {
		return tokens.forEntry(&s.entry)
	}
	return token
}

// forAgent returns the agent token, or the default token if none is set.
func (t Tokens) forAgent() string { return cmp.Or(t.Agent, t.Default) }

func (s *inventory) agentToken() string { return s.Tokens().forAgent() }
