// Package lock implements distributed locks on the KV store: a mutex on one key, or a semaphore under a prefix. It uses the same
// key layout as Consul's clients, so that they exclude each other, and renews the lock's session.
package lock

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"sync"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/kvlock"
)

// Errors returned by Acquire.
var (
	// ErrConflict means that the key exists and is not a lock of this kind.
	ErrConflict = errors.New("Existing key does not match")
	// ErrLimit means that the existing semaphore has a different limit.
	ErrLimit = errors.New("semaphore limit conflict")
	// ErrNoSession means that the session could not be created, so the lock was never tried.
	ErrNoSession = errors.New("failed to create session")
	// ErrSession means that the session was invalidated while waiting for the lock.
	ErrSession = errors.New("the session was invalidated")
)

// Config describes the lock to acquire.
type Config struct {
	Agent apiclient.Doer
	// Prefix is the KV prefix of the lock's keys.
	Prefix string
	// Limit is the maximum number of holders. A limit above 1 selects a semaphore instead of a mutex.
	Limit int
	// Session is the session's name.
	Session string
	// Node is the session's node; "" means the agent's node.
	Node string
	// Retries is how often a failed read is retried, one second apart, while acquiring or monitoring the lock.
	Retries int
	// WaitUntil, unless it is zero, ends the wait for another holder or a lock delay with context.DeadlineExceeded.
	// It limits neither the session's creation nor the first attempt.
	WaitUntil time.Time
}

// A Held lock is held until Release, or until Lost is closed.
type Held struct {
	session *kvlock.Session
	scheme  scheme

	ctx     context.Context // ends when the lock is lost or released
	cancel  context.CancelCauseFunc
	running sync.WaitGroup // the renewal and monitor goroutines; close stops them
}

// A scheme is a lock's representation in the KV store: a mutex or a semaphore.
type scheme interface {
	// acquire blocks until the session holds the lock. Once it has found the lock unavailable, it uses wait instead of ctx.
	acquire(ctx, wait context.Context, session string) error
	// check returns the read that reports whether the session still holds the lock.
	check(session string) kvlock.Check
	// release releases the lock and deletes the keys that are no longer needed.
	release(ctx context.Context, session string) error
}

// Acquire creates a session and blocks until it holds the lock. If ctx ends or a request fails first, it destroys the session and
// returns an error.
func Acquire(ctx context.Context, c Config) (*Held, error) {
	h := new(Held)
	s := store{agent: c.Agent, retries: c.Retries}
	key := path.Join(c.Prefix, lockName)
	definition := newSession{Name: c.Session, Node: c.Node, TTL: sessionTTL.String(), Behavior: "release"}
	if h.scheme = (mutex{s, key}); c.Limit > 1 {
		h.scheme = semaphore{store: s, prefix: c.Prefix, key: key, limit: c.Limit}
		definition.Behavior = "delete" // removes the contender key with the session
		// A slot has no lock delay, so the failure of an agent must not free it before the holder's own deadline.
		definition.NodeChecks = []string{}
	}
	session, err := apiclient.CreateSession(ctx, c.Agent, definition)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoSession, err)
	}
	h.session = session
	h.ctx, h.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	h.running.Go(func() { keepAlive(h.ctx, session, h.cancel) })
	if err := h.acquire(ctx, c.WaitUntil); err != nil {
		return nil, errors.Join(err, h.close(ctx))
	}
	h.running.Go(func() { h.cancel(kvlock.Monitor(h.ctx, readRetry, h.scheme.check(session.ID))) })
	return h, nil
}

// acquire waits for the lock until ctx ends, waitUntil passes or the session is invalidated.
func (h *Held) acquire(ctx context.Context, waitUntil time.Time) error {
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.ctx, cancel)()
	wait := attempt
	if !waitUntil.IsZero() {
		wait, cancel = context.WithDeadline(attempt, waitUntil)
		defer cancel()
	}
	err := h.scheme.acquire(attempt, wait, h.session.ID)
	if err != nil && ctx.Err() == nil && h.ctx.Err() != nil {
		return ErrSession
	}
	return err
}

// Lost returns a channel that is closed on Release, or when the lock may have been lost: the session ended, the key changed hands
// or the agent stopped responding.
func (h *Held) Lost() <-chan struct{} { return h.ctx.Done() }

// IsLost reports whether the Lost channel is closed.
func (h *Held) IsLost() bool { return h.ctx.Err() != nil }

// Cause returns why the lock was lost, and where to find out more. It may ask the agent. Call it after the loss and before Release.
func (h *Held) Cause(ctx context.Context) error {
	err := context.Cause(h.ctx)
	if errors.Is(err, kvlock.ErrInvalidated) || errors.Is(err, kvlock.ErrNotRenewed) {
		return err
	}
	if errors.Is(err, kvlock.ErrLost) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		if err = h.session.Renew(ctx); err == nil {
			return kvlock.ErrKeyChanged
		} else if apiclient.NotFound(err) {
			return kvlock.ErrInvalidated
		}
	}
	if status := new(apiclient.Status); errors.As(err, &status) {
		return fmt.Errorf("%w: the agent returned an error: %w; see the agent's log", kvlock.ErrLost, err)
	}
	return fmt.Errorf("%w: the agent stopped answering: %w; see the agent's log", kvlock.ErrLost, err)
}

// Release releases the lock and destroys the session. It must be called once, even if the lock was lost.
func (h *Held) Release(ctx context.Context) error {
	err := h.scheme.release(ctx, h.session.ID)
	if err != nil {
		err = fmt.Errorf("failed to release lock: %w", err)
	}
	return errors.Join(err, h.close(ctx))
}

// cleanupTimeout limits the deletion of a free key, and the request that destroys the session.
const cleanupTimeout = 5 * time.Second

// unlessLimited deletes the key of a lock that has been released. That is optional, and a rate quota may refuse or delay it, which
// is no error.
func unlessLimited(ctx context.Context, remove func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	err := remove(limited)
	var status *apiclient.Status
	if limited.Err() != nil || (errors.As(err, &status) && status.Code == http.StatusTooManyRequests) {
		return nil
	}
	return err
}

// close stops the goroutines and destroys the session, even if ctx has ended.
func (h *Held) close(ctx context.Context) error {
	h.cancel(nil)
	h.running.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	return h.session.Destroy(ctx)
}
