package local

import (
	"cmp"
	"slices"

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

// maintenanceTokens returns the agent's other tokens that may be allowed to write a maintenance check, or nil unless w is for just
// such a check. The agent has authorized the request for maintenance mode, which must not depend on the lifetime of its token.
func (s *syncer) maintenanceTokens(w *write, denied string) []string {
	if len(w.entries) != 1 || w.entries[0].kind != checkKind {
		return nil
	}
	tokens := s.Tokens()
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.table.checks[w.entries[0].id]
	if c == nil || c.remoteOnly || c.row.Type != maintenanceType {
		return nil
	}
	return s.table.otherTokens(c, tokens, denied)
}

// otherTokens returns the tokens of a check's service and of the agent, except for one that was denied.
func (t *table) otherTokens(c *check, tokens Tokens, denied string) []string {
	others := []string{tokens.Agent, tokens.Default}
	if owner := t.services[c.row.ServiceID]; owner != nil {
		others = slices.Insert(others, 0, tokens.forEntry(&owner.entry))
	}
	return slices.DeleteFunc(others, func(token string) bool { return token == "" || token == denied })
}

// agentToken returns the agent token, or the default token if none is set.
func (s *inventory) agentToken() string {
	t := s.Tokens()
	return firstOf(t.Agent, t.Default)
}
