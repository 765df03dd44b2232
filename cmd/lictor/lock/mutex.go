package lock

import (
	"context"
	"fmt"
	"time"

	"lictor/internal/foundation/kvlock"
	"lictor/internal/foundation/retry"
)

// A mutex is a key that one session at a time holds.
type mutex struct {
	store
	key string
}

// delayRetry is the wait between attempts while the key is free but a previous session's lock delay is still running.
const delayRetry = time.Second

// get returns the key, or the zero pair if it does not exist, and the next index to block on.
func (m mutex) get(ctx context.Context, consistent bool, index uint64) (pair, uint64, error) {
	all, next, err := m.read(ctx, query{key: m.key, consistent: consistent, index: index})
	if err != nil || len(all) == 0 {
		return pair{}, next, err
	}
	return all[0], next, nil
}

func (m mutex) acquire(ctx, wait context.Context, session string) error {
	var index uint64
	for {
		p, next, err := m.get(ctx, false, index)
		switch {
		case err != nil:
			return err
		case p.Key != "" && p.Flags != mutexFlags:
			return fmt.Errorf("%w lock use", ErrConflict)
		case p.Session == session:
			return nil
		case p.Session != "":
			ctx = wait
			if index, err = nextIndex(ctx, next); err != nil {
				return err
			}
			continue
		}
		acquired, err := m.write(ctx, change{key: m.key, verb: "acquire", value: session, flags: mutexFlags})
		if err != nil {
			return fmt.Errorf("failed to acquire lock: %w", err)
		}
		if acquired {
			return nil
		}
		ctx = wait
		if index, err = m.afterFailedAcquire(ctx); err != nil {
			return err
		}
	}
}

// afterFailedAcquire returns the index to block on if another session holds the key. Otherwise a lock delay is running, so it
// sleeps and returns 0.
func (m mutex) afterFailedAcquire(ctx context.Context) (uint64, error) {
	p, next, err := m.get(ctx, false, 0)
	if err != nil {
		return 0, err
	}
	if p.Session != "" {
		return next, nil
	}
	return 0, retry.Sleep(ctx, delayRetry)
}

func (m mutex) check(session string) kvlock.Check {
	return func(ctx context.Context, index uint64) (bool, uint64, error) {
		p, next, err := m.get(ctx, true, index)
		return p.Session == session, next, err
	}
}

func (m mutex) release(ctx context.Context, session string) error {
	if _, err := m.write(ctx, change{key: m.key, verb: "release", value: session, flags: mutexFlags}); err != nil {
		return err
	}
	return unlessLimited(ctx, func(ctx context.Context) error {
		p, _, err := m.get(ctx, false, 0)
		if err != nil || p.Key == "" || p.Session != "" || p.Flags != mutexFlags {
			return err
		}
		return m.remove(ctx, m.key, p.ModifyIndex)
	})
}
