// Package kvlock is the HTTP client code that holders of KV locks share: it creates, renews and destroys a session, and monitors a
// held lock. Callers choose the keys and how to acquire them.
package kvlock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/retry"
)

// ErrLost means that a lock is no longer held, or may not be.
var ErrLost = errors.New("lost the lock")

// The causes of ErrLost.
var (
	ErrInvalidated = fmt.Errorf("%w: the session was invalidated; the leader's log has the reason, unless a client destroyed the session", ErrLost)
	ErrKeyChanged  = fmt.Errorf("%w: the session still exists, but its key was deleted, released or overwritten", ErrLost)
	ErrNotRenewed  = fmt.Errorf("%w: the session was not renewed", ErrLost)
)

// An Agent sends HTTP API requests.
type Agent interface {
	// Put sends a PUT request and returns the response body. Any status but 200 is an error, with a reason for reason.Get.
	Put(ctx context.Context, path string, body []byte) ([]byte, error)
}

// A Session is a session that this process has created. It is safe for concurrent use.
type Session struct {
	ID string

	agent     Agent
	requested time.Time // the TTL started no earlier than this
}

// createGrace is how long CreateSession continues after its context is canceled.
const createGrace = time.Second

// CreateSession creates a session from a definition, which it sends as JSON. The servers may create the session even if ctx is
// canceled during the request, so CreateSession then waits briefly for the ID and destroys that session. If this fails, the TTL
// removes it.
func CreateSession(ctx context.Context, agent Agent, definition any) (*Session, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	extended, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { time.AfterFunc(createGrace, func() { cancel(ctx.Err()) }) })()
	s, err := requestSession(extended, agent, definition)
	if err != nil || ctx.Err() == nil {
		return s, err
	}
	return nil, errors.Join(ctx.Err(), s.Destroy(extended))
}

func requestSession(ctx context.Context, agent Agent, definition any) (*Session, error) {
	body, err := json.Marshal(definition)
	if err != nil {
		return nil, err
	}
	s := &Session{agent: agent, requested: time.Now()}
	response, err := agent.Put(ctx, "/v1/session/create", body)
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(response, s) != nil || s.ID == "" {
		return nil, fmt.Errorf("the agent returned no session ID: %q", response)
	}
	return s, nil
}

// Renew restarts the session's TTL.
func (s *Session) Renew(ctx context.Context) error {
	_, err := s.agent.Put(ctx, "/v1/session/renew/"+s.ID, nil)
	return err
}

// Destroy invalidates the session, which releases its locks.
func (s *Session) Destroy(ctx context.Context) error {
	if _, err := s.agent.Put(ctx, "/v1/session/destroy/"+s.ID, nil); err != nil {
		return fmt.Errorf("failed to destroy session: %w", err)
	}
	return nil
}

// A Renewal configures KeepAlive.
type Renewal struct {
	TTL      time.Duration // of the session
	Interval time.Duration // after a successful renewal
	Retry    time.Duration // after a failed renewal
	Timeout  time.Duration // of one request
	// IsGone reports whether an error means that the session no longer exists. If it is nil, every error is retried.
	IsGone func(error) bool
}

// KeepAlive renews the session until ctx is done. It calls lost with ErrInvalidated if the session is gone, or with ErrNotRenewed once
// a TTL has passed since it sent the last successful renewal. That is before the servers can expire the session, even if a request
// hangs. lost may be called from another goroutine, and must end ctx.
func (s *Session) KeepAlive(ctx context.Context, r Renewal, lost func(error)) {
	var failure atomic.Pointer[error] // of the last renewal
	expiry := time.AfterFunc(time.Until(s.requested.Add(r.TTL)), func() {
		cause := "the agent stopped answering, or this process was paused"
		if err := failure.Load(); err != nil && *err != nil && !errors.Is(*err, context.DeadlineExceeded) {
			cause = "requests to the agent fail: " + strings.ReplaceAll((*err).Error(), s.ID, "ID") // the ID lets a reader release the lock
		}
		lost(fmt.Errorf("%w for %s: %s; see the agent's log", ErrNotRenewed, r.TTL, cause))
	})
	defer expiry.Stop()
	for pause := r.Interval; retry.Sleep(ctx, pause) == nil; {
		sent := time.Now()
		attempt, cancel := context.WithTimeout(ctx, r.Timeout)
		err := s.Renew(attempt)
		cancel()
		failure.Store(&err)
		switch {
		case err == nil:
			expiry.Reset(time.Until(sent.Add(r.TTL)))
			pause = r.Interval
		case r.IsGone != nil && r.IsGone(err):
			lost(ErrInvalidated)
			return
		default:
			pause = r.Retry
		}
	}
}
