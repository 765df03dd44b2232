package local

import (
	"context"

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
	if q.Service == "" {
		return s.nodeHealth(), nil
	}
	state := health.AliasState{Node: s.Node.Node, Changed: s.table.watchChecks(q.Service)}
	e := s.table.service(q.Service)
	if e == nil {
		return state, nil
	}
	state.Found = true
	for _, id := range sortedKeys(e.checks) {
		if id != q.Check {
			state.Checks = append(state.Checks, e.checks[id].row)
		}
	}
	state.Checks = append(state.Checks, s.aliasedNodeChecks()...)
	return state, nil
}

// nodeHealth returns the health of this node, whose serfHealth always passes. The caller holds mu.
func (s aliasSource) nodeHealth() health.AliasState {
	checks := append(s.aliasedNodeChecks(), &catalog.Check{CheckID: serfHealth, Status: catalog.Passing})
	return health.AliasState{Node: s.Node.Node, Found: true, Checks: checks, Changed: s.table.watchChecks("")}
}

// aliasedNodeChecks returns the node checks that count for a local alias. Local aliases are skipped, because two of them
// would keep each other critical. The caller holds mu.
func (s aliasSource) aliasedNodeChecks() []*catalog.Check {
	var rows []*catalog.Check
	for _, id := range sortedKeys(s.table.nodeChecks) {
		if c := s.table.nodeChecks[id]; c.row.Type != catalog.TypeAlias || !s.isLocalNode(c.def.AliasNode) {
			rows = append(rows, c.row)
		}
	}
	return rows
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
