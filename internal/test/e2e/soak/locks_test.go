//go:build e2e

package soak

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
)

const (
	mutexes        = 40
	semaphores     = 10
	semaphoreLimit = 2 // maximum holders of a semaphore
	contenders     = 3 // per mutex; a semaphore has one more
	lockTTL        = "15s"
)

// A contender repeatedly acquires and releases one lock.
type contender struct {
	*run
	name   string // unique
	lock   string // key of a mutex or prefix of a semaphore
	limit  int    // 0 for a mutex
	agent  *agent
	random *rand.Rand
}

// contend acquires and releases the lock until ctx is canceled.
func (c *contender) contend(ctx context.Context) {
	for attempt := 0; ctx.Err() == nil; attempt++ {
		if err := c.holdOnce(ctx, fmt.Sprintf("%s/%d", c.name, attempt)); err != nil {
			c.count("failed attempts")
			c.logEvent(fmt.Sprintf("%s: %v", c.name, err))
			sleep(ctx, time.Second) // its agent may be down
		}
		sleep(ctx, c.jitter(3*time.Second))
	}
}

// jitter returns a random duration between d/2 and 3d/2.
func (c *contender) jitter(d time.Duration) time.Duration {
	return d/2 + time.Duration(c.random.Int64N(int64(d)))
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// holdOnce acquires the lock, writes under it for a while and releases it. One time in four it destroys the session first. The lock
// key is set to value, which must be unique to this attempt.
func (c *contender) holdOnce(ctx context.Context, value string) error {
	acquire, release, err := c.newLock(value)
	if err != nil {
		return err
	}
	lost, err := acquire(ctx.Done())
	if err != nil || lost == nil {
		return err
	}
	c.count("acquisitions")
	session, err := c.findSession(value)
	if err != nil {
		return errors.Join(err, release())
	}
	end := time.After(c.jitter(10 * time.Second))
	for held := true; held; {
		switch err := c.write(session); {
		case err == nil:
			c.count("writes")
		case errors.Is(err, errFenced):
			c.count("writes fenced")
		default:
			c.count("writes with unknown outcome")
		}
		select {
		case <-ctx.Done():
			held = false
		case <-end:
			held = false
		case <-lost:
			c.count("locks lost")
			_ = c.write(session) // act as a holder that has not noticed the loss
			held = false
		case <-time.After(c.jitter(2 * time.Second)):
		}
	}
	if c.random.IntN(4) == 0 {
		_, err := c.agent.client.Session().Destroy(session, nil)
		_ = c.write(session) // act as a holder that has not noticed the destroyed session
		_ = release()        // an error is expected, because the lock is already lost
		return err
	}
	return release()
}

// newLock prepares the mutex or semaphore for one attempt. A third of the mutex sessions use the delete behavior, and the lock
// delay is one to three seconds.
func (c *contender) newLock(value string) (acquire func(<-chan struct{}) (<-chan struct{}, error), release func() error, err error) {
	if c.limit > 0 {
		s, err := c.agent.client.SemaphoreOpts(&api.SemaphoreOptions{Prefix: c.lock, Limit: c.limit, Value: []byte(value),
			SessionTTL: lockTTL, MonitorRetries: c.random.IntN(5), MonitorRetryTime: time.Second})
		if err != nil {
			return nil, nil, err
		}
		return s.Acquire, s.Release, nil
	}
	se := &api.SessionEntry{Name: value, TTL: lockTTL, LockDelay: time.Duration(1+c.random.IntN(3)) * time.Second}
	if c.random.IntN(3) == 0 {
		se.Behavior = api.SessionBehaviorDelete
	}
	l, err := c.agent.client.LockOpts(&api.LockOptions{Key: c.lock, Value: []byte(value), SessionOpts: se, SessionTTL: lockTTL,
		MonitorRetries: c.random.IntN(5), MonitorRetryTime: time.Second})
	if err != nil {
		return nil, nil, err
	}
	return l.Lock, l.Unlock, nil
}

var errNotHeld = errors.New("lock was lost immediately after acquisition")

// findSession returns the ID of the session that holds the lock with the given value.
func (c *contender) findSession(value string) (string, error) {
	pairs, _, err := c.agent.client.KV().List(c.lock, &api.QueryOptions{RequireConsistent: true})
	if err != nil {
		return "", err
	}
	for _, p := range pairs {
		if string(p.Value) == value && p.Session != "" {
			return p.Session, nil
		}
	}
	return "", errNotHeld
}

// errFenced means that a write was rejected because its session does not hold the lock.
var errFenced = errors.New("fenced")

// write writes a new value to the lock's register if session holds the lock, and records the lock's state as read in the same
// transaction.
func (c *contender) write(session string) error {
	heldKey, stateKey := c.lock, c.lock
	if c.limit > 0 {
		heldKey, stateKey = c.lock+"/"+session, c.lock+"/"+api.DefaultSemaphoreKey
	}
	w := write{Lock: c.lock, Session: session, Limit: c.limit, Call: c.elapsed()}
	ok, resp, _, err := c.agent.client.Txn().Txn(api.TxnOps{
		{KV: &api.KVTxnOp{Verb: api.KVCheckSession, Key: heldKey, Session: session}},
		{KV: &api.KVTxnOp{Verb: api.KVGet, Key: stateKey}},
		{KV: &api.KVTxnOp{Verb: api.KVSet, Key: "register/" + c.lock, Value: []byte(c.name + "@" + w.Call.String())}},
	}, nil)
	w.Return = c.elapsed()
	switch {
	case err != nil:
		return err
	case !ok && len(resp.Errors) > 0 && strings.Contains(resp.Errors[0].What, "session"):
		return errFenced
	case !ok:
		return fmt.Errorf("%s: %v", c.name, resp.Errors[0].What)
	case len(resp.Results) != 3:
		c.reportViolation(fmt.Sprintf("%s: transaction returned %d results, want 3", c.lock, len(resp.Results)))
		return nil
	}
	lock := resp.Results[1].KV
	w.Index, w.CreateIndex, w.LockIndex = resp.Results[2].KV.ModifyIndex, lock.CreateIndex, lock.LockIndex
	if c.limit > 0 {
		var semaphore struct{ Holders map[string]bool }
		if err := json.Unmarshal(lock.Value, &semaphore); err != nil {
			return err
		}
		w.Holders = slices.Sorted(maps.Keys(semaphore.Holders))
	} else if lock.Session != session {
		c.reportViolation(fmt.Sprintf("%s: session check passed for %s, but %s held the lock", c.lock, session, lock.Session))
	}
	c.recordWrite(w)
	return nil
}
