package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
)

// Output texts of alias checks, and their retry backoff.
const (
	aliasPassing  = "All checks passing."
	aliasNoChecks = "No checks found."
	aliasFailing  = "Aliased check %q failing: %s"
	aliasNotFound = "Service %s could not be found on node %s"

	aliasRetryMin = time.Second
	aliasRetryMax = time.Minute
)

// An AliasQuery selects the checks that an alias check mirrors.
type AliasQuery struct {
	Node    string // "" means this agent's node
	Service string // a service ID; "" means the node itself
	Token   string // the alias check's ACL token; "" means the agent's default
	Check   string // the alias check's own ID, which is excluded on the local node
}

// An AliasState is the result of an AliasQuery.
type AliasState struct {
	Checks  []*catalog.Check // the node's checks; those of other services are ignored
	Node    string           // the node's name; "" means the name in the query
	Found   bool             // the service exists, or the node if the query names no service
	Changed <-chan struct{}  // closed when the state changes
}

// An AliasSource looks up the checks of local and remote nodes.
type AliasSource interface {
	// Aliased returns the current state. It may block on the network until ctx ends.
	Aliased(ctx context.Context, q AliasQuery) (AliasState, error)
}

var errNoAliases = errors.New("alias checks are not available on this agent")

// startAlias starts an alias check. It is driven by changes, so it has a goroutine instead of a timer. The goroutine ends when the
// check is removed.
func startAlias(s *Scheduler, e *entry) error {
	if s.conf.Alias == nil {
		return errNoAliases
	}
	s.running.Go(func() { s.runAlias(e) })
	return nil
}

func (s *Scheduler) runAlias(e *entry) {
	q := AliasQuery{Node: e.Definition.AliasNode, Service: e.Definition.AliasService, Token: e.Definition.Token, Check: e.ID}
	backoff := retry.Backoff{Min: aliasRetryMin, Max: aliasRetryMax}
	retained, started := e.Resume.Retained, time.Now()
	for e.ctx.Err() == nil {
		state, err := s.conf.Alias.Aliased(e.ctx, q)
		if err != nil && retained && time.Since(started) < aliasGrace {
			_ = retry.Sleep(e.ctx, aliasRetryMin) // the loop condition handles cancellation
			continue
		}
		retained = false
		if err != nil {
			s.reportAlias(e, failed(err))
			_ = backoff.Sleep(e.ctx) // the loop condition handles cancellation
			continue
		}
		backoff.Reset()
		s.reportAlias(e, q.aggregate(state))
		select {
		case <-state.Changed:
		case <-e.ctx.Done():
		}
	}
}

// reportAlias reports r if it differs from the last report.
func (s *Scheduler) reportAlias(e *entry, r result) {
	e.reportMu.Lock()
	defer e.reportMu.Unlock()
	if r.status != e.status || r.output != e.output {
		s.report(e, r.status, r.output)
	}
}

// Status returns the status that the alias check has in the given state.
func (q AliasQuery) Status(state AliasState) string { return q.aggregate(state).status }

// aggregate returns the worst status of the aliased checks.
func (q AliasQuery) aggregate(state AliasState) result {
	if !state.Found {
		return critical(fmt.Sprintf(aliasNotFound, q.Service, cmp.Or(state.Node, q.Node)))
	}
	r := passing(aliasNoChecks)
	for _, c := range state.Checks {
		if c.ServiceID != "" && c.ServiceID != q.Service {
			continue
		}
		switch {
		case c.Status == catalog.Critical:
			return critical(fmt.Sprintf(aliasFailing, c.Name, c.Output))
		case c.Status == catalog.Warning:
			r = warning(fmt.Sprintf(aliasFailing, c.Name, c.Output))
		case r.status == catalog.Passing:
			r = passing(aliasPassing)
		}
	}
	return r
}
