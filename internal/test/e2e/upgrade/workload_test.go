//go:build e2e

package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// load is the dataset whose token the workload uses.
const load dataset = "load"

// A workload writes keys and runs a KV and a health blocking query through one agent. Like an application, it carries on
// after errors, which restarts and elections cause.
type workload struct {
	agent *agent
	stop  func()

	mu           sync.Mutex // guards the following fields
	acknowledged []string   // keys, each written with itself as the value
	kv, health   string     // latest results of the blocking queries
	lastErr      error
}

func startWorkload(a *agent) *workload {
	ctx, cancel := context.WithCancel(a.t.Context())
	var running sync.WaitGroup
	w := &workload{agent: a, stop: func() { cancel(); running.Wait() }}
	a.t.Cleanup(w.stop)
	running.Go(func() { w.write(ctx) })
	running.Go(func() {
		w.watch(ctx, "/v1/kv/load/marker?raw", func(body string) {
			if body < w.kv {
				a.t.Errorf("%s: the KV blocking query went back from %s to %s", a.Name, w.kv, body)
			}
			w.kv = body
		})
	})
	running.Go(func() { w.watch(ctx, "/v1/health/service/load-local?passing", func(body string) { w.health = body }) })
	return w
}

func (w *workload) write(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		key := fmt.Sprintf("load/writes/%s/%d", w.agent.Name, n)
		_, err := w.agent.WithToken(load.token()).Do(ctx, "PUT", "/v1/kv/"+key, key)
		w.record(err, func() { w.acknowledged = append(w.acknowledged, key) })
	}
}

// watch keeps its index across restarts, and waits longer than proccluster.Timeout so that a missed wake-up fails the test.
func (w *workload) watch(ctx context.Context, path string, update func(body string)) {
	for index := "0"; ctx.Err() == nil; {
		r, err := w.agent.WithToken(load.token()).Do(ctx, "GET", path+"&wait=10m&index="+index, "")
		w.record(err, func() { index = r.Header.Get("X-Consul-Index"); update(r.Body) })
	}
}

// record stores the outcome of a request and pauses to limit the request rate.
func (w *workload) record(err error, onSuccess func()) {
	w.mu.Lock()
	if err != nil {
		w.lastErr = err
	} else {
		onSuccess()
	}
	w.mu.Unlock()
	time.Sleep(50 * time.Millisecond)
}

func (w *workload) keys() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acknowledged)
}

// waitForWrite waits until a write that starts after this call is acknowledged.
func (w *workload) waitForWrite() {
	w.agent.t.Helper()
	want := len(w.keys()) + 2
	w.wait("a write", func() bool { return len(w.acknowledged) >= want })
}

// waitForMarker waits until the blocking queries have returned the marker, in the key and in each service instance.
func (w *workload) waitForMarker(marker string, instances int) {
	w.agent.t.Helper()
	w.wait("the KV blocking query", func() bool { return w.kv == marker })
	w.wait("the health blocking query", func() bool { return strings.Count(w.health, marker) == instances })
}

func (w *workload) wait(what string, done func() bool) {
	w.agent.t.Helper()
	proccluster.Eventually(w.agent.t, "the workload proceeds", func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if done() {
			return nil
		}
		return fmt.Errorf("%s: still waiting for %s; KV %q, health %s, last error: %w", w.agent.Name, what, w.kv, w.health, w.lastErr)
	})
}
