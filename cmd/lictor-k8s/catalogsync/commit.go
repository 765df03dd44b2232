package catalogsync

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/kvlock"
	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/retry"
)

// The delays before a refused change is tried again.
const (
	minRefusalDelay = time.Second
	maxRefusalDelay = time.Minute
)

// commit writes a batch and plans again. It returns an error only if the term must end.
func (r *reconciler) commit(ctx context.Context, b *batch) error {
	err := r.write(ctx, b.ops...)
	number := r.catalog.writes.Add(1)
	r.log.Debug("sent a transaction", "operations", len(b.ops), "error", err)
	if err == nil {
		r.status.transactions.WithLabelValues("ok").Inc()
		r.committed(b, number)
		retry.Wake(r.catalog.changed)
		return nil
	}
	r.status.transactions.WithLabelValues("error").Inc()
	failure, rolledBack := errors.AsType[*rollback](err)
	delay, limited := retryAfter(err)
	tooLarge := apiclient.HasStatus(err, http.StatusRequestEntityTooLarge)
	switch {
	case ctx.Err() != nil || errors.Is(err, kvlock.ErrLost):
		return err
	case rolledBack:
		r.rolledBack(b, failure, number)
	case limited:
		r.throttle.pause(b.class, min(delay, maxRefusalDelay)) // Retry-After can be a day, and an operator may raise the quota sooner
		if r.notices.Allow("") {
			r.log.Warn("writes to the catalog are rate limited", "retry_after", delay, "error", err)
		}
	case tooLarge && len(b.changes) > 1:
		r.throttle.maxBytes = b.bytes / 2
	case tooLarge:
		r.blame(b, b.changes[0], err.Error())
	default:
		return r.failed(err)
	}
	r.throttle.failingSince = time.Time{}
	return nil
}

func retryAfter(err error) (time.Duration, bool) {
	if status, ok := errors.AsType[*apiclient.Status](err); ok {
		return status.RetryAfter()
	}
	return 0, false
}

func (r *reconciler) committed(b *batch, number uint64) {
	r.throttle.failingSince = time.Time{}
	r.throttle.backoff.Reset()
	services := map[*tracked]bool{}
	for _, c := range b.changes {
		r.inventory.apply(c)
		r.written[c.id], r.written[c.remove] = number, number
		s := r.services[c.service]
		services[s] = true
		s.denied = s.denied && c.status == ""
		if suspect := s.suspects[registration]; suspect != nil && c.remove != "" {
			suspect.retryAt = time.Time{} // the removal made room under a quota
		}
	}
	delete(r.written, "")
	for s := range services {
		if suspect := s.suspects[b.class]; suspect != nil {
			suspect.limit = min(2*suspect.limit, maxOps)
			suspect.backoff.Reset()
		}
		r.replan(s)
	}
}

// rolledBack handles the operations that failed. The other changes of the batch are still planned.
func (r *reconciler) rolledBack(b *batch, failure *rollback, number uint64) {
	handled := map[*change]bool{}
	services := map[*tracked]bool{}
	for _, e := range failure.Errors {
		c := b.origins[min(max(e.OpIndex-1, 0), len(b.origins)-1)]
		if handled[c] {
			continue
		}
		s := r.services[c.service]
		handled[c], services[s] = true, true
		onlyHealth := c.put == nil && c.status != ""
		switch {
		case onlyHealth && failure.reason == reason.RolledBack: // someone deregistered the instance
			r.inventory.remove(c.id)
			r.written[c.id] = number
		case onlyHealth && b.class == withdrawal:
			s.denied = true
		default:
			r.blame(b, c, e.What)
		}
	}
	for s := range services {
		r.replan(s)
	}
}

// blame isolates the Service of a failed change. A quota blames the last change of a transaction that exceeds it in sum, so only a
// change that fails alone counts as refused.
func (r *reconciler) blame(b *batch, c *change, message string) {
	s := r.services[c.service]
	if s.suspects[b.class] == nil {
		s.suspects[b.class] = &suspect{backoff: retry.Backoff{Min: minRefusalDelay, Max: maxRefusalDelay, Jitter: true}}
	}
	suspect := s.suspects[b.class]
	suspect.limit = 1
	if len(b.changes) == 1 {
		suspect.refusal, suspect.retryAt = message, time.Now().Add(suspect.backoff.Next())
	}
}

// failed handles a transaction whose outcome is unknown. Every operation is idempotent, and the next listing shows what was written.
func (r *reconciler) failed(err error) error {
	if r.throttle.failingSince.IsZero() {
		r.throttle.failingSince = time.Now()
	}
	if time.Since(r.throttle.failingSince) > r.resignAfter() {
		return fmt.Errorf("no write to the catalog has succeeded for %s: %w", r.resignAfter(), err)
	}
	r.log.Warn("failed to write to the catalog", "error", err)
	r.throttle.pause(withdrawal, r.throttle.backoff.Next())
	retry.Wake(r.catalog.changed)
	return nil
}
