package lock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"

	"lictor/internal/foundation/kvlock"
)

// A semaphore is a key that lists the holding sessions and changes only by check-and-set. Each contender also locks a key of its
// own under the prefix, which shows whether its session is still alive.
type semaphore struct {
	store
	prefix string
	key    string
	limit  int
}

// semaphoreState is the value of a semaphore's key, in the format that Consul's clients share.
type semaphoreState struct {
	Limit   int
	Holders map[string]bool
}

// get returns the semaphore's state without dead holders, the key's ModifyIndex (0 if it does not exist) and the next index to
// block on.
func (s semaphore) get(ctx context.Context, consistent bool, index uint64) (r semaphoreState, modified, next uint64, err error) {
	all, next, err := s.read(ctx, query{key: s.keyPrefix(), recurse: true, consistent: consistent, index: index})
	if err != nil {
		return semaphoreState{}, 0, 0, err
	}
	r = semaphoreState{Limit: s.limit}
	alive := map[string]bool{}
	for _, p := range all {
		if p.Session != "" {
			alive[p.Session] = true
		}
		if p.Key != s.key {
			continue
		}
		if p.Flags != semaphoreFlags {
			return semaphoreState{}, 0, 0, fmt.Errorf("%w semaphore use", ErrConflict)
		}
		modified = p.ModifyIndex
		if len(p.Value) > 0 {
			if err := json.Unmarshal(p.Value, &r); err != nil {
				return semaphoreState{}, 0, 0, fmt.Errorf("lock decoding failed: %w", err)
			}
		}
	}
	for holder := range r.Holders {
		if !alive[holder] {
			delete(r.Holders, holder)
		}
	}
	if r.Holders == nil {
		r.Holders = map[string]bool{}
	}
	return r, modified, next, nil
}

func (s semaphore) keyPrefix() string { return path.Clean(s.prefix) + "/" }

// contender returns a session's contender key.
func (s semaphore) contender(session string) string { return path.Join(s.prefix, session) }

func (s semaphore) acquire(ctx, wait context.Context, session string) error {
	created, err := s.write(ctx, change{key: s.contender(session), verb: "acquire", value: session, flags: semaphoreFlags})
	if err == nil && !created {
		err = errors.New("the key is locked")
	}
	if err != nil {
		return fmt.Errorf("failed to make contender entry: %w", err)
	}
	var index uint64
	for {
		r, modified, next, err := s.get(ctx, false, index)
		switch {
		case err != nil:
			return err
		case r.Limit != s.limit:
			return fmt.Errorf("%w (lock: %d, local: %d)", ErrLimit, r.Limit, s.limit)
		case r.Holders[session]:
			return nil
		case len(r.Holders) >= r.Limit:
			ctx = wait
			if index, err = nextIndex(ctx, next); err != nil {
				return err
			}
			continue
		}
		r.Holders[session] = true
		if swapped, err := s.swap(ctx, r, modified); swapped || err != nil {
			return err
		}
		index = 0
	}
}

// swap writes the state if the key's ModifyIndex is unchanged, and reports whether it did.
func (s semaphore) swap(ctx context.Context, r semaphoreState, modified uint64) (bool, error) {
	body, err := json.Marshal(r)
	if err != nil {
		return false, err
	}
	swapped, err := s.write(ctx, change{key: s.key, verb: "cas", value: fmt.Sprint(modified), flags: semaphoreFlags, body: body})
	if err != nil {
		return false, fmt.Errorf("failed to update lock: %w", err)
	}
	return swapped, nil
}

func (s semaphore) check(session string) kvlock.Check {
	return func(ctx context.Context, index uint64) (bool, uint64, error) {
		r, _, next, err := s.get(ctx, true, index)
		return r.Holders[session], next, err
	}
}

// release removes the session from the holders, and deletes the semaphore's key if no holder remains.
func (s semaphore) release(ctx context.Context, session string) error {
	for done := false; !done; {
		r, modified, _, err := s.get(ctx, false, 0)
		if err != nil {
			return err
		}
		if !r.Holders[session] {
			break
		}
		delete(r.Holders, session)
		if done, err = s.swap(ctx, r, modified); err != nil {
			return err
		}
	}
	if err := s.remove(ctx, s.contender(session), 0); err != nil {
		return err
	}
	return unlessLimited(ctx, func(ctx context.Context) error {
		r, modified, _, err := s.get(ctx, false, 0)
		if err != nil || modified == 0 || len(r.Holders) > 0 {
			return err
		}
		return s.remove(ctx, s.key, modified)
	})
}
