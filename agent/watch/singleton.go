package watch

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/internal/foundation/keypath"
	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/retry"
)

// LockPrefix is the prefix of the lock keys that derive from definitions.
const LockPrefix = "lictor/watches/"

// maxHandledEvents is the number of event IDs that a checkpoint holds, which is the size of an agent's event buffer.
const maxHandledEvents = 256

const (
	// maxQueryFailures is the number of failed queries in a row after which the holder releases the lock.
	maxQueryFailures = 3
	// handlerRetryWindow is how long after its first attempt an unavailable handler is tried again for one change.
	handlerRetryWindow = time.Minute
)

// The errors of an agent that leaves the lock to others.
var (
	errQueryKeepsFailing = errors.New("released the lock because the watch's query keeps failing")
	errCannotTakeLock    = errors.New("no agent runs the handler: the lock is free, but the watch's query fails on this agent")
)

// LockKey returns the lock key of a singleton watch. The derived key covers the query and the handler, but not the token. It
// must not change between releases, or agents of both would run the watch.
func (d *Definition) LockKey() string {
	if d.SingletonKey != "" {
		return d.SingletonKey
	}
	parts := []any{d.Type, d.Key, d.Prefix, d.Name, d.Service, d.Tags, d.PassingOnly, d.State, d.Filter, d.Datacenter}
	switch h := d.Handler.(type) {
	case *Script:
		parts = append(parts, h.Line, h.Args)
	case *HTTP:
		parts = append(parts, h.Method, h.URL, h.Header)
	}
	text, _ := json.Marshal(parts)
	sum := sha256.Sum256(text)
	return fmt.Sprintf("%s%x", LockPrefix, sum[:16])
}

// CheckSingleton returns an error if the singleton parameters do not fit the rest of the definition.
func (d *Definition) CheckSingleton() error {
	key := d.SingletonKey
	switch {
	case !d.Singleton && key != "":
		return errors.New("a singleton key requires a singleton watch")
	case !d.Singleton:
		return nil
	case d.Type == "agent_service" || d.Type == "connect_leaf":
		return fmt.Errorf("a watch of type %s cannot be a singleton: each agent has its own result", d.Type)
	case d.Stale:
		return errors.New("a singleton watch cannot be stale: a takeover could repeat an old result")
	case key != "" && (keypath.Clean(key) != key || strings.HasPrefix(key, "/")):
		return fmt.Errorf("singleton key %q must be a clean path without a leading slash", key)
	case key != "" && key == strings.TrimPrefix(d.Key, "/"):
		return errors.New("a singleton watch cannot watch its own lock key")
	}
	return nil
}

// A Singleton runs a watch only while it holds a lock. The lock's value is a checkpoint, from which the next holder continues.
type Singleton struct {
	Source Source // for the query
	Query  Query
	Locks  LockAPI
	Key    string
	// Handle runs the handler. Its context ends if the lock is lost. After ErrUnavailable it is called again, for a limited
	// time. A change counts as handled unless the error is context.Canceled. Any other error ends Run.
	Handle func(context.Context, Change) error
	// StopTime is how long Handle may continue after its context ends, or 0 if it is killed at once and runs in the agent.
	StopTime time.Duration
	// Failed is called with each error that Run retries, and the delay. Calls may be concurrent.
	Failed func(error, time.Duration)
	// Held is called when the lock is acquired or given up.
	Held func(bool)

	stored []byte // the lock's value
	last   checkpoint
}

// A checkpoint identifies what the handler has last been run for.
type checkpoint struct {
	Digest string
	Events []string `json:",omitempty"` // IDs, oldest first
}

// Run competes for the lock and handles changes until ctx is done or Handle fails, and returns that error. A running handler
// keeps the lock after ctx is done, so Handle must end by itself or by another context.
func (s *Singleton) Run(ctx context.Context) error {
	if _, err := s.Query.kind(); err != nil {
		return err
	}
	l := &lock{api: s.Locks, key: s.Key, ttl: sessionTTL, stopTime: s.StopTime, failed: s.report, ready: s.tryQuery}
	backoff := retry.Backoff{Min: time.Second, Max: 10 * time.Second}
	for {
		value, err := l.acquire(ctx)
		var fatal error
		if err == nil {
			err = s.resume(value)
		}
		if err == nil {
			backoff.Reset()
			err = l.explain(ctx, s.lead(ctx, l, &fatal))
		}
		l.release(ctx)
		if fatal != nil {
			return fatal
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		wait := backoff.Next()
		s.report(err, wait)
		if err := retry.Sleep(ctx, wait); err != nil {
			return err
		}
	}
}

// report passes an error of the lock to Failed, with what the operator must change.
func (s *Singleton) report(err error, wait time.Duration) {
	switch kind, quota := reason.Get(err); {
	case errors.Is(err, errQueryKeepsFailing) || errors.Is(err, errCannotTakeLock): // the cause is not a request for the lock
	case kind == reason.PermissionDenied:
		err = fmt.Errorf("the token of a singleton watch needs key:write on %q and session:write on the agent's node: %w", s.Key, err)
	case kind == reason.Quota:
		err = fmt.Errorf("quota %q refused a request for the lock %q: %w", quota, s.Key, err)
	}
	s.Failed(err, wait)
}

// tryQuery runs the query once, so that an agent that cannot read does not take the lock from those that can.
func (s *Singleton) tryQuery(ctx context.Context) error {
	w, err := New(s.Source, s.Query)
	if err == nil {
		_, err = w.Next(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errCannotTakeLock, err)
	}
	return nil
}

// resume loads the checkpoint. If nobody has written one since this agent held the lock, the one in memory is at least as new.
func (s *Singleton) resume(value []byte) error {
	if s.last.Digest != "" && bytes.Equal(value, s.stored) {
		return nil
	}
	var c checkpoint
	if len(value) > 0 && (json.Unmarshal(value, &c) != nil || c.Digest == "") {
		return fmt.Errorf("lock key %q holds other data: delete it, or choose another singleton key", s.Key)
	}
	s.stored, s.last = value, c
	return nil
}

// lead runs the watch until the lock is lost, the query keeps failing or ctx is done. It sets fatal if Handle fails.
func (s *Singleton) lead(ctx context.Context, l *lock, fatal *error) error {
	s.Held(true)
	defer s.Held(false)
	var background sync.WaitGroup
	defer background.Wait()
	held, lost := context.WithCancelCause(context.WithoutCancel(ctx))
	defer lost(nil)
	background.Go(func() { l.renew(held, lost) })
	background.Go(func() { l.monitor(held, lost) })
	query, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(held, cancel)

	w, err := New(s.Source, s.Query)
	if err == nil {
		err = s.save(held, ctx, l) // a run that this agent failed to record
	}
	if err == nil {
		err = w.Run(query, func(c Change) error {
			next, isNew := s.last.advance(&c, s.Query.Type, s.Key)
			if !isNew {
				return nil
			}
			handled, err := s.deliver(held, query, l, c)
			if !handled {
				return err
			}
			s.last, *fatal = next, err
			return errors.Join(s.save(held, ctx, l), err)
		}, func(err error, wait time.Duration) {
			if w.failures >= maxQueryFailures {
				lost(fmt.Errorf("%w: %w", errQueryKeepsFailing, err))
			} else {
				s.Failed(err, wait)
			}
		})
	}
	if cause := context.Cause(held); cause != nil {
		return cause
	}
	return err
}

// deliver runs the handler, and reports whether the change counts as handled. It retries an unavailable handler until stop is done,
// and confirms the lock before each attempt. Later changes wait, so that they arrive in order.
func (s *Singleton) deliver(held, stop context.Context, l *lock, c Change) (handled bool, err error) {
	backoff := retry.Backoff{Min: time.Second, Max: 5 * time.Second}
	deadline := time.Now().Add(handlerRetryWindow)
	for {
		if err := l.confirm(stop); err != nil {
			return false, err
		}
		err := s.Handle(held, c)
		if !errors.Is(err, ErrUnavailable) {
			return !errors.Is(err, context.Canceled), err
		}
		if time.Now().After(deadline) {
			s.Failed(fmt.Errorf("dropped the result with index %d after retrying for %s: %w", c.Index, handlerRetryWindow, err), 0)
			return true, nil
		}
		if err := retry.Sleep(stop, backoff.Next()); err != nil {
			return false, err
		}
	}
}

// save writes the checkpoint if it has changed. It gives up when the lock is lost, or cleanupTimeout after stop is done.
func (s *Singleton) save(held, stop context.Context, l *lock) error {
	value, err := json.Marshal(s.last)
	if err != nil || s.last.Digest == "" || bytes.Equal(value, s.stored) {
		return err
	}
	ctx, cancel := context.WithCancel(held)
	defer cancel()
	defer context.AfterFunc(stop, func() {
		_ = retry.Sleep(ctx, cleanupTimeout)
		cancel()
	})()
	if err := l.store(ctx, value); err != nil {
		return err
	}
	s.stored = value
	return nil
}

// advance returns the checkpoint after a change, and whether the handler must run for it. It removes from the change the events
// that were handled, and the lock keys, whose writes would trigger the watch for ever.
func (p checkpoint) advance(c *Change, watchType, lockKey string) (next checkpoint, isNew bool) {
	var fresh []string
	switch watchType {
	case "keyprefix":
		c.JSON = without(c.JSON, "null", func(row resultRow) bool { return row.Key == lockKey || strings.HasPrefix(row.Key, LockPrefix) })
	case "event":
		c.JSON = without(c.JSON, noEvents, func(row resultRow) bool {
			handled := slices.Contains(p.Events, row.ID)
			if !handled {
				fresh = append(fresh, row.ID)
			}
			return handled
		})
		if len(fresh) == 0 && p.Digest != "" {
			return p, false
		}
	}
	events := slices.Concat(p.Events, fresh)
	next = checkpoint{Digest: fmt.Sprintf("%x", sha256.Sum256(c.JSON)), Events: events[max(len(events)-maxHandledEvents, 0):]}
	return next, next.Digest != p.Digest
}

// A resultRow identifies a key or an event.
type resultRow struct{ Key, ID string }

// without removes rows from a JSON list. It returns empty if none remain.
func without(list []byte, empty string, remove func(resultRow) bool) []byte {
	var rows []json.RawMessage
	if json.Unmarshal(list, &rows) != nil {
		return list
	}
	rows = slices.DeleteFunc(rows, func(text json.RawMessage) bool {
		var row resultRow
		return json.Unmarshal(text, &row) == nil && remove(row)
	})
	if len(rows) == 0 {
		return []byte(empty)
	}
	text, _ := json.Marshal(rows)
	return text
}
