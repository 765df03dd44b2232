package local

import (
	"context"
	"slices"

	"lictor/internal/rpc"
)

// A refusal is a write that ACLs have denied, with the outcome of the fallbacks so far.
type refusal struct {
	write *write
	token string // that the servers denied
	cause error
	// recorded means that write has one check whose denial is already in the table, so that only its result is left to sync.
	recorded  bool
	statusErr error // the response to the attempt that sets only the status, if there was one
}

// An attempt is a write with the token to send it with.
type attempt struct {
	write *write
	token string
}

// A fallback returns the attempts that may replace a denied write, or nil if it does not apply. It is called with mu held.
type fallback func(t *table, r *refusal, tokens Tokens) []attempt

// fallbacks returns all fallbacks, in the order in which they are tried. The first three replace a whole write. If they fail, the
// denial is recorded, and the others sync the result of each of its checks; see deletedtoken.go.
func fallbacks() []fallback {
	return []fallback{
		(*table).maintenanceWithOtherTokens,
		(*table).deregisterWithAgentToken,
		(*table).registerWithoutOverrides,
		(*table).setNodeCheckStatus,
		(*table).setServiceCheckStatus, // before the next, whose denial could use up the agent token's rate quota
		(*table).registerCheckWithOtherTokens,
		(*table).withdrawInstance,
	}
}

// fallBack makes the attempts of the fallbacks, until the servers do not refuse one. It returns the last write that it sent and the
// response, or nil and the refusal's cause if no fallback applies.
func (s *syncer) fallBack(ctx context.Context, r *refusal) (last *write, err error) {
	err = r.cause
	for _, f := range fallbacks() {
		for _, a := range s.attemptsOf(f, r) {
			last, err = a.write, s.send(ctx, a.write, a.token)
			if last.statusOnly {
				r.statusErr = err
			}
			if !last.needsFallback(err) {
				return last, err
			}
		}
	}
	return last, err
}

// attemptsOf is the guard of all fallbacks: none applies to a write that could change another registration.
func (s *syncer) attemptsOf(f fallback, r *refusal) []attempt {
	tokens := s.Tokens()
	s.mu.Lock()
	defer s.mu.Unlock()
	attempts := f(s.table, r, tokens)
	if len(attempts) == 0 || s.table.concernsNamesake(r.write) {
		return nil
	}
	return attempts
}

// needsFallback reports whether a later attempt may succeed after this response. Setting a status also fails if the catalog lacks
// the check, or the servers lack the method.
func (w *write) needsFallback(err error) bool {
	code := rpc.CodeOf(err)
	return code == rpc.PermissionDenied || (w.statusOnly && (code == rpc.NotFound || code == rpc.NotImplemented))
}

// maintenanceWithOtherTokens applies to a write of just a maintenance check. The agent has authorized the request for maintenance
// mode, which must not depend on the lifetime of its token.
func (t *table) maintenanceWithOtherTokens(r *refusal, tokens Tokens) []attempt {
	if len(r.write.entries) != 1 || r.write.entries[0].kind != checkKind {
		return nil
	}
	c := t.checks[r.write.entries[0].id]
	if c == nil || c.remoteOnly || c.row.Type != maintenanceType {
		return nil
	}
	return t.withOtherTokens(c, r, tokens)
}

// withOtherTokens repeats the write of a check with the tokens of its service and of the agent, except for the denied one.
func (t *table) withOtherTokens(c *check, r *refusal, tokens Tokens) (attempts []attempt) {
	others := []string{tokens.Agent, tokens.Default}
	if owner := t.services[c.row.ServiceID]; owner != nil {
		others = slices.Insert(others, 0, tokens.forEntry(&owner.entry))
	}
	for _, token := range others {
		if token != "" && token != r.token {
			attempts = append(attempts, attempt{r.write, token})
		}
	}
	return attempts
}

// deregisterWithAgentToken applies to a deregistration, whose token may have been revoked since the registration.
func (t *table) deregisterWithAgentToken(r *refusal, tokens Tokens) []attempt {
	if r.write.deregister == nil || r.write.byAgent {
		return nil
	}
	return []attempt{{r.write, tokens.forAgent()}}
}

// registerWithoutOverrides applies to a proxy with Envoy overrides. This agent has accepted them and configures the proxy itself,
// so the refusal would only keep the instance out of discovery.
func (t *table) registerWithoutOverrides(r *refusal, _ Tokens) []attempt {
	full := r.write.register
	if !isPolicyDenial(r.cause) || full == nil || full.Service == nil || len(full.Service.Proxy.Overrides()) == 0 {
		return nil
	}
	w, bare := *r.write, *full
	bare.Service = full.Service.WithoutOverrides()
	w.register = &bare
	return []attempt{{&w, r.token}}
}
