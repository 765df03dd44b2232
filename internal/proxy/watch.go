package proxy

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/retry"
)

const (
	queryWait     = time.Minute
	confirmWait   = time.Second // of the blocking query that shows that a failure has ended
	queryTimeout  = queryWait + 20*time.Second
	minRetryDelay = 100 * time.Millisecond
	maxRetryDelay = 3 * time.Second
	pollInterval  = 3 * time.Second
)

var (
	errLoading  = errors.New("not loaded from the agent yet")
	errOlder    = errors.New("a server without a leader returned older data than the proxy has seen")
	errNotFound = errors.New("not found")
)

// A query reads a T from the agent. Its path and parameters identify it.
type query[T any] struct {
	path     string
	params   url.Values
	optional bool                            // a 404 yields the zero T
	poll     bool                            // the endpoint does not support blocking queries
	probe    bool                            // retried without backoff while the agent is disconnected; its success retries the others
	prepare  func(context.Context, *T) error // validates and completes each result; may be nil
}

// A watchSet runs the queries that the last snapshot used. One goroutine owns it.
type watchSet struct {
	ctx      context.Context // stops all watches
	client   *apiclient.Client
	log      *slog.Logger
	changed  chan struct{}
	watches  map[string]*watch
	stopped  map[string]uint64 // the last index of each stopped watch
	running  sync.WaitGroup
	outdated outdatedWatches

	reconnected atomic.Pointer[chan struct{}] // closed and replaced when a probe succeeds after a disconnection
	token       atomic.Pointer[tokenContext]
}

// A tokenContext ends when the client's ACL token is replaced.
type tokenContext struct {
	context.Context
	cancel context.CancelFunc
}

func newTokenContext() *tokenContext {
	ctx, cancel := context.WithCancel(context.Background())
	return &tokenContext{ctx, cancel}
}

type watch struct {
	stop      context.CancelFunc
	used      bool
	instances bool          // it reads instances, possibly in another datacenter
	index     atomic.Uint64 // of the last result
	result    atomic.Pointer[watchResult]
}

type watchResult struct {
	value any
	err   error
	stale bool // no leader has confirmed the value
}

func newWatchSet(ctx context.Context, cl *apiclient.Client, log *slog.Logger) *watchSet {
	s := &watchSet{ctx: ctx, client: cl, log: log, changed: make(chan struct{}, 1), watches: map[string]*watch{}, stopped: map[string]uint64{}}
	s.reconnected.Store(new(make(chan struct{})))
	s.token.Store(newTokenContext())
	return s
}

// restart makes all watches read again with the client's new token. Any goroutine may call it.
func (s *watchSet) restart() { s.token.Swap(newTokenContext()).cancel() }

// stopUnused stops the watches that were not read since the previous call.
func (s *watchSet) stopUnused() {
	for key, w := range s.watches {
		if !w.used {
			w.stop()
			s.stopped[key] = w.index.Load()
			delete(s.watches, key)
		}
		w.used = false
	}
}

func (s *watchSet) publish(w *watch, result watchResult) {
	w.result.Store(&result)
	retry.Wake(s.changed)
}

// latest returns the last successful result, and starts watching if necessary. It never blocks. Before the first
// success it returns errLoading or the last failure.
func (q query[T]) latest(s *watchSet) (*T, error) {
	key := q.path + "?" + q.params.Encode()
	w := s.watches[key]
	if w == nil {
		ctx, stop := context.WithCancel(s.ctx)
		w = &watch{stop: stop, instances: q.params.Has("dc")}
		w.index.Store(s.stopped[key])
		delete(s.stopped, key)
		w.result.Store(&watchResult{err: errLoading})
		s.watches[key] = w
		s.outdated.set(w, true)
		leaderless := s.hasStaleRules()
		s.running.Go(func() {
			defer s.outdated.set(w, false)
			if leaderless { // a normal read would fail only after rpc_hold_timeout
				q.loadStale(ctx, s, w)
			}
			// Each token starts without an index, because its permissions may yield another result at the same index.
			for ctx.Err() == nil {
				ctx, cancel := context.WithCancel(ctx)
				release := context.AfterFunc(s.token.Load().Context, cancel)
				q.run(ctx, s, w)
				release()
				cancel()
			}
		})
	}
	w.used = true
	result := w.result.Load()
	value, _ := result.value.(*T)
	return value, result.err
}

// A cursor is the version that a blocking query waits to change. The zero cursor does not block.
type cursor struct {
	index uint64
	hash  string
}

func (q query[T]) run(ctx context.Context, s *watchSet, w *watch) {
	limiter := rate.NewLimiter(20, 5)
	backoff := retry.Backoff{Min: minRetryDelay, Max: maxRetryDelay}
	var at cursor
	var lastErr error  // of the previous request
	var failure string // the last one logged, until a recovery is confirmed
	for limiter.Wait(ctx) == nil {
		reconnected, wait := *s.reconnected.Load(), queryWait
		if failure != "" {
			wait = confirmWait
		}
		result, next, err := q.fetch(ctx, s.client, w, at, wait)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			if failure != err.Error() {
				failure = err.Error()
				s.log.Warn("agent query failed, retrying", "path", q.path, "error", err)
			}
			s.outdated.set(w, true)
			if w.result.Load().err != nil && (!apiclient.IsServerError(err) || !q.loadStale(ctx, s, w)) {
				s.publish(w, watchResult{err: err})
			}
			at, lastErr = cursor{}, err
			delay := backoff.Next()
			if q.probe && disconnected(err) {
				delay = minRetryDelay
			}
			retry.Wait(ctx, reconnected, delay)
			continue
		}
		s.publish(w, result)
		if q.probe && disconnected(lastErr) {
			close(*s.reconnected.Swap(new(make(chan struct{}))))
		}
		// An agent without servers may still answer from its cache, but fails a blocking query.
		if failure != "" && (q.poll || at != cursor{}) {
			s.log.Info("agent query recovered", "path", q.path)
			failure = ""
			backoff.Reset()
		}
		s.outdated.set(w, failure != "" || result.stale)
		at, lastErr = next, nil
		if q.poll {
			at = cursor{}
			retry.Wait(ctx, nil, pollInterval)
		}
	}
}

// disconnected reports whether the agent is down or knows no server. A retry then costs the servers nothing.
func disconnected(err error) bool {
	if status, ok := errors.AsType[*apiclient.Status](err); ok {
		return strings.Contains(status.Text, "No known Consul servers")
	}
	_, unreachable := errors.AsType[*apiclient.Unreachable](err)
	return unreachable
}

func (q query[T]) fetch(ctx context.Context, cl *apiclient.Client, w *watch, at cursor, wait time.Duration) (watchResult, cursor, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	params := url.Values{"wait": {wait.String()}}
	maps.Copy(params, q.params)
	stale := allowStale(ctx, params)
	if at.hash != "" {
		params.Set("hash", at.hash)
	}
	response, err := apiclient.Read(ctx, cl, apiclient.Request{Path: q.path, Query: params}, at.index)
	// The agent's own endpoints may repeat the header of a cached response long after an election.
	stale = stale || (response.NoLeader && !strings.HasPrefix(q.path, "/v1/agent/"))
	value := new(T)
	switch {
	case err != nil:
	case stale && response.Index < w.index.Load():
		err = errOlder
	case !response.Missing:
		err = json.Unmarshal(response.Body, value)
	case !q.optional:
		err = errNotFound
	}
	if err == nil && q.prepare != nil {
		err = q.prepare(ctx, value)
	}
	if err != nil {
		return watchResult{}, cursor{}, err
	}
	w.index.Store(response.Index)
	return watchResult{value: value, stale: stale}, cursor{max(response.NextIndex(at.index), 1), response.Hash}, nil
}
