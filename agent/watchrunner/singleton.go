package watchrunner

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"lictor/agent/watch"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/telemetry"
)

// singletonLocks counts the singleton watches of this agent by lock key, for a metric.
type singletonLocks struct {
	mu   sync.Mutex // guards keys
	keys map[string]lockCount
}

type lockCount struct{ watches, held int }

func (l *singletonLocks) add(key string, watches, held int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.keys == nil {
		l.keys = map[string]lockCount{}
	}
	c := lockCount{l.keys[key].watches + watches, l.keys[key].held + held}
	if l.keys[key] = c; c.watches == 0 {
		delete(l.keys, key)
	}
}

func (l *singletonLocks) collect(emit telemetry.Emit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, c := range l.keys {
		emit("agent.watch.singleton.held", float64(c.held), telemetry.Label{Name: "key", Value: key})
	}
}

// Collect emits, for each lock key, whether a singleton watch of this agent holds it.
func (r *Runner) Collect(emit telemetry.Emit) { r.locks.collect(emit) }

// runSingleton runs a singleton watch until ctx is done. s must have its Source and Handle.
func (r *Runner) runSingleton(ctx context.Context, d watch.Definition, s *watch.Singleton, log *slog.Logger) {
	s.Query, s.Key, s.Locks = d.Query, d.LockKey(), &localAPI{handler: r.api, token: d.Token}
	log = log.With("key", s.Key)
	s.Failed = func(err error, next time.Duration) {
		r.Problems.Report(problem.WatchFailed, s.Key, fmt.Errorf("singleton watch failed: %w", err))
		if next == 0 { // the tracker does not log every failure
			log.Error("singleton watch has skipped a change", "error", err)
		}
	}
	s.Held = func(held bool) {
		if held {
			r.Problems.Report(problem.WatchFailed, s.Key, nil)
			log.Info("acquired the lock of a singleton watch")
			r.locks.add(s.Key, 0, 1)
		} else {
			log.Info("no longer holding the lock of a singleton watch")
			r.locks.add(s.Key, 0, -1)
		}
	}
	r.locks.add(s.Key, 1, 0)
	defer r.locks.add(s.Key, -1, 0)
	defer r.Problems.Report(problem.WatchFailed, s.Key, nil)
	if err := s.Run(ctx); ctx.Err() == nil {
		log.Error("failed to start watch", "error", err)
	}
}

// StopSingletons kills the singleton watches and waits until they have released their locks, which needs a working agent.
func (r *Runner) StopSingletons() {
	r.mu.Lock()
	defer r.mu.Unlock()
	var singletons []*runningWatch
	for _, h := range r.all() {
		if h.singleton {
			h.kill()
			singletons = append(singletons, h)
		}
	}
	for _, h := range singletons {
		<-h.done
	}
}
