package watch

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"time"

	"lictor/internal/foundation/kvlock"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/retry"
)

// A LockAPI sends the lock requests of a singleton watch to an agent, for the agent's own datacenter.
type LockAPI interface {
	Source
	kvlock.Agent
}

// ResponseError returns the error that a Source or LockAPI reports for an HTTP error response.
func ResponseError(status int, header http.Header, body []byte) error {
	text := string(bytes.TrimSpace(body))
	kind, subject := reason.FromResponse(header, text)
	return reason.WithSubject(fmt.Errorf("Unexpected response code: %d (%s)", status, text), kind, subject)
}

const (
	sessionTTL    = 10 * time.Second // the shortest that servers accept by default
	maxSessionTTL = 24 * time.Hour
	lockDelay     = time.Second
	maxLockDelay  = time.Minute // the longest that servers apply
	retryPause    = 500 * time.Millisecond
	quotaPause    = 2 * time.Second // well below sessionTTL, because a session is not renewed until it holds the lock
	// cleanupTimeout limits how long a stopping watch takes to record its last run, and to release the lock.
	cleanupTimeout = 2 * time.Second
)

// A lock is a KV lock whose value survives its holders. It is not safe for concurrent use, except that renew and monitor may
// run beside the other methods while it is held.
type lock struct {
	api      LockAPI
	key      string
	ttl      time.Duration
	stopTime time.Duration               // see Singleton.StopTime
	failed   func(error, time.Duration)  // reports an error that will be retried
	ready    func(context.Context) error // must succeed before a free lock is taken
	session  *kvlock.Session             // of the current attempt, or nil
}

// read returns the key, which is zero if it is missing. With an index, it is a blocking query.
func (l *lock) read(ctx context.Context, index uint64) (pair, uint64, error) {
	q := Request{Path: "/v1/kv/", Name: l.key, Index: index}
	if index == 0 {
		q.Query = url.Values{"consistent": {""}}
	}
	resp, err := l.api.Get(ctx, q)
	if err != nil {
		return pair{}, 0, fmt.Errorf("read lock key: %w", err)
	}
	all, err := pairs(resp)
	if resp.Index < index { // the cluster was rebuilt
		resp.Index = 0
	}
	if err != nil || len(all) == 0 {
		return pair{}, resp.Index, err
	}
	return all[0], resp.Index, nil
}

// awaitFree blocks until nobody holds the lock, and returns the key. After a release it waits for the lock delay and a random
// time, so that few of the waiting agents create a session.
func (l *lock) awaitFree(ctx context.Context) (pair, error) {
	for index := uint64(0); ; {
		p, next, err := l.read(ctx, index)
		if err != nil || p.Session == "" && index == 0 {
			return p, err
		}
		if index = next; p.Session == "" || next == 0 {
			index = 0
			if err := retry.Sleep(ctx, lockDelay+rand.N(time.Second)); err != nil {
				return p, err
			}
		}
	}
}

// acquire blocks until it holds the lock, and returns the key's value. Call release even if it fails.
func (l *lock) acquire(ctx context.Context) ([]byte, error) {
	for {
		p, err := l.awaitFree(ctx)
		if err == nil {
			err = l.retryQuota(ctx, func() error { return l.ready(ctx) })
		}
		if err == nil {
			err = l.createSession(ctx)
		}
		if err != nil {
			return nil, err
		}
		unchanged := kvOp{Verb: "check-index", Index: p.ModifyIndex}
		if p.ModifyIndex == 0 {
			unchanged = kvOp{Verb: "check-not-exists"}
		}
		err = l.retryQuota(ctx, func() error { return l.write(ctx, unchanged, p.Value) })
		if !errors.Is(err, kvlock.ErrLost) {
			return p.Value, err
		}
		l.release(ctx)
		if err := retry.Sleep(ctx, lockDelay+rand.N(time.Second)); err != nil {
			return nil, err
		}
	}
}

// retryQuota reports a quota's refusal and repeats the request once. The previous step of acquire may have used up a rate quota,
// and would do so again in every new attempt.
func (l *lock) retryQuota(ctx context.Context, request func() error) error {
	err := request()
	if !reason.Is(err, reason.Quota) {
		return err
	}
	l.failed(err, quotaPause)
	if err := retry.Sleep(ctx, quotaPause); err != nil {
		return err
	}
	return request()
}

// createSession creates a session without checks, so that the holder can tell how long it lasts.
func (l *lock) createSession(ctx context.Context) error {
	for {
		session, err := kvlock.CreateSession(ctx, l.api,
			map[string]any{"Name": "Singleton watch", "TTL": l.ttl.String(), "LockDelay": l.delay().String(), "NodeChecks": []string{}})
		if reason.Is(err, reason.SessionTTL) && l.ttl < maxSessionTTL { // session_ttl_min is higher
			l.ttl = min(2*l.ttl, maxSessionTTL)
			continue
		}
		if err != nil {
			return fmt.Errorf("create session: %w", err)
		}
		l.session = session
		return nil
	}
}

// delay returns the session's lock delay. An agent that leaves ends its sessions, and a holder outside that agent may notice
// only when its renewals have failed for a TTL.
func (l *lock) delay() time.Duration {
	if l.stopTime == 0 {
		return lockDelay
	}
	return min(l.ttl+l.stopTime+lockDelay, maxLockDelay)
}

// A kvOp is an operation of a transaction.
type kvOp struct {
	Verb, Key string
	Value     []byte `json:",omitempty"`
	Index     uint64 `json:",omitempty"`
	Session   string `json:",omitempty"`
}

// write locks the key and sets its value if the condition holds. It returns kvlock.ErrLost if the condition or the locking fails.
func (l *lock) write(ctx context.Context, condition kvOp, value []byte) error {
	condition.Key = l.key
	body, err := json.Marshal([]struct{ KV kvOp }{{condition}, {kvOp{Verb: "lock", Key: l.key, Value: value, Session: l.session.ID}}})
	if err == nil {
		_, err = l.api.Put(ctx, "/v1/txn", body)
	}
	if reason.Is(err, reason.RolledBack) {
		return kvlock.ErrLost
	}
	if err != nil {
		return fmt.Errorf("write lock key: %w", err)
	}
	return nil
}

func isDenied(err error) bool { return reason.Is(err, reason.PermissionDenied) }

// store replaces the value while the lock is held.
func (l *lock) store(ctx context.Context, value []byte) error {
	return l.persist(ctx, func() error { return l.write(ctx, kvOp{Verb: "check-session", Session: l.session.ID}, value) })
}

// confirm verifies with the leader that the lock is still held.
func (l *lock) confirm(ctx context.Context) error {
	return l.persist(ctx, func() error {
		p, _, err := l.read(ctx, 0)
		if err == nil && p.Session != l.session.ID {
			return kvlock.ErrLost
		}
		return err
	})
}

// persist repeats a request until it succeeds, the lock is lost, ACLs deny it or ctx is done. It reports a quota's refusals, which
// last until someone acts. They do not end the lock, because the next holder would be refused too.
func (l *lock) persist(ctx context.Context, request func() error) error {
	backoff := retry.Backoff{Min: time.Second, Max: 10 * time.Second}
	for {
		err := request()
		if err == nil || errors.Is(err, kvlock.ErrLost) || isDenied(err) {
			return err
		}
		pause := retryPause
		if reason.Is(err, reason.Quota) {
			pause = backoff.Next()
			l.failed(err, pause)
		}
		if retry.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// renew renews the session until ctx is done, and calls lost before the servers can expire it.
func (l *lock) renew(ctx context.Context, lost func(error)) {
	l.session.KeepAlive(ctx, kvlock.Renewal{TTL: l.ttl, Interval: l.ttl / 4, Retry: retryPause, Timeout: l.ttl / 3}, lost)
}

// monitor calls lost if the lock is taken away, as by destroying the session. It returns then, or when ctx is done.
// It reports a quota's refusals once a minute.
func (l *lock) monitor(ctx context.Context, lost func(error)) {
	reports := ratelimit.NewThrottle(time.Minute)
	lost(kvlock.Monitor(ctx, retryPause, func(ctx context.Context, index uint64) (bool, uint64, error) {
		p, next, err := l.read(ctx, index)
		if reason.Is(err, reason.Quota) && reports.Allow("") {
			l.failed(err, retryPause)
		}
		unknown := err != nil || next == 0 // renew decides how long to tolerate that
		return unknown || p.Session == l.session.ID, next, nil
	}))
}

// explain replaces an error that only says that the lock was lost with its cause, if the agent can tell. Call it before release.
func (l *lock) explain(ctx context.Context, err error) error {
	if !errors.Is(err, kvlock.ErrLost) || errors.Is(err, kvlock.ErrNotRenewed) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	resp, failed := l.api.Get(ctx, Request{Path: "/v1/session/info/", Name: l.session.ID, Query: url.Values{"consistent": {""}}})
	switch {
	case failed != nil:
		return fmt.Errorf("%w; the leader's log has the reason if the session was invalidated", err)
	case bytes.Contains(resp.Body, []byte(l.session.ID)):
		return kvlock.ErrKeyChanged
	}
	return kvlock.ErrInvalidated
}

// release destroys the session, also if ctx is done. If that fails, the session expires.
func (l *lock) release(ctx context.Context) {
	if l.session == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	_ = l.session.Destroy(ctx)
	l.session = nil
}
