package local

import (
	"context"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/health"
	"lictor/internal/rpc"
)

// An aliasSource looks up the targets of alias checks.
type aliasSource struct{ *inventory }

// Aliased implements health.AliasSource: checks of this agent come from the State, those of other nodes from Health.Alias.
func (s aliasSource) Aliased(ctx context.Context, q health.AliasQuery) (health.AliasState, error) {
	if !s.isLocalNode(q.Node) {
		if s.Health.Alias == nil {
			return health.AliasState{}, rpc.Errorf(rpc.Invalid, "checks on other nodes are unavailable")
		}
		q.Token = firstOf(q.Token, s.aliasToken(q.Check))
		return s.Health.Alias.Aliased(ctx, q)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.localHealth(q), nil
}

// localHealth returns the health of this node or of one of its services. The caller holds mu.
func (s aliasSource) localHealth(q health.AliasQuery) health.AliasState {
	if q.Service == "" {
		return s.nodeHealth()
	}
	state := health.AliasState{Node: s.Node.Node, Changed: s.table.watchChecks(q.Service)}
	e := s.table.service(q.Service)
	if e == nil {
		return state
	}
	walk := aliasWalk{table: s.table, target: q.Service}
	if own := s.table.check(q.Check); own != nil {
		walk.own = own.row.ServiceID
	}
	walk.collect(e)
	if len(walk.visited) > 1 {
		state.Changed = s.table.watchAllChecks()
	}
	state.Found, state.Checks = true, walk.rows
	state.Checks = append(state.Checks, s.table.aliasedNodeChecks()...)
	return state
}

// nodeHealth returns the health of this node, whose serfHealth always passes. The caller holds mu.
func (s aliasSource) nodeHealth() health.AliasState {
	checks := slices.Concat(s.table.aliasedNodeChecks(), []*catalog.Check{{CheckID: serfHealth, Status: catalog.Passing}})
	return health.AliasState{Node: s.Node.Node, Found: true, Checks: checks, Changed: s.table.watchChecks("")}
}

// aliasedNodeChecks returns the node checks that count for a local alias, sorted by ID. Local aliases are skipped, because two of them
// would keep each other critical. The result is shared and must not be modified.
func (t *table) aliasedNodeChecks() []*catalog.Check {
	if t.aliased != nil {
		return t.aliased
	}
	t.aliased = []*catalog.Check{}
	for _, id := range sortedKeys(t.nodeChecks) {
		if c := t.nodeChecks[id]; !t.isLocalAlias(c) {
			t.aliased = append(t.aliased, c.row)
		}
	}
	return t.aliased
}

// isLocalAlias reports whether a registered check is an alias of this node or of one of its services.
func (t *table) isLocalAlias(c *check) bool {
	return c.row.Type == catalog.TypeAlias && refersTo(c.def.AliasNode, t.node)
}

// refersTo reports whether an AliasNode refers to this agent's node.
func refersTo(aliasNode string, local *catalog.Node) bool {
	return aliasNode == "" || strings.EqualFold(aliasNode, local.Node) || aliasNode == local.ID
}

// aliasToken returns the token that an alias check or its service was registered with, or "" for the default token.
func (s aliasSource) aliasToken(checkID string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.table.check(checkID); c != nil {
		return s.table.checkToken(c, Tokens{})
	}
	return ""
}
