package agent

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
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

// runSingleton runs a singleton watch until ctx is done. s must have its Source and Handle.
func (w *watches) runSingleton(ctx context.Context, d watch.Definition, s *watch.Singleton, log *slog.Logger) {
	s.Query, s.Key, s.Locks = d.Query, d.LockKey(), &localAPI{handler: w.api, token: d.Token}
	log = log.With("key", s.Key)
	s.Failed = func(err error, next time.Duration) {
		w.Problems.Report(problem.WatchFailed, s.Key, err)
		problem.WatchFailed.LogError(log, "singleton watch failed", "error", err, "retry_in", next)
	}
	s.Held = func(held bool) {
		if held {
			w.Problems.Report(problem.WatchFailed, s.Key, nil)
			log.Info("acquired the lock of a singleton watch")
			w.locks.add(s.Key, 0, 1)
		} else {
			log.Info("no longer holding the lock of a singleton watch")
			w.locks.add(s.Key, 0, -1)
		}
	}
	w.locks.add(s.Key, 1, 0)
	defer w.locks.add(s.Key, -1, 0)
	defer w.Problems.Report(problem.WatchFailed, s.Key, nil)
	if err := s.Run(ctx); ctx.Err() == nil {
		log.Error("failed to start watch", "error", err)
	}
}

// stopSingletons kills the singleton watches and waits until they have released their locks, which needs a working agent.
func (w *watches) stopSingletons() {
	w.mu.Lock()
	defer w.mu.Unlock()
	var singletons []*runningWatch
	for _, h := range w.all() {
		if h.singleton {
			h.kill()
			singletons = append(singletons, h)
		}
	}
	for _, h := range singletons {
		<-h.done
	}
}

// Put implements watch.LockAPI.
func (o *localAPI) Put(ctx context.Context, path string, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://127.0.0.1"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	got := o.serve(r)
	if got.status != 0 && got.status != http.StatusOK {
		return nil, watch.ResponseError(got.status, got.header, got.body.Bytes())
	}
	if got.body.Len() == 0 {
		return nil, fmt.Errorf("no response to PUT %s", path)
	}
	return got.body.Bytes(), nil
}
