//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

// writer writes a new key ten times a second.
type writer struct {
	release      *release
	stop         func()
	count        atomic.Int64 // len(acknowledged)
	acknowledged []string     // read only after stop, like failed
	failed       int
}

func (r *release) startWriter(t *testing.T) *writer {
	t.Helper()
	w := &writer{release: r}
	w.stop = repeat(t, 100*time.Millisecond, func() {
		key := fmt.Sprint("writes/", len(w.acknowledged)+w.failed)
		if _, err := r.lictor.KV().Put(&api.KVPair{Key: key, Value: []byte(key)}, nil); err != nil {
			w.failed++
			return
		}
		w.acknowledged = append(w.acknowledged, key)
		w.count.Add(1)
	})
	w.waitForWrites(t, 5)
	return w
}

func (w *writer) waitForWrites(t *testing.T, n int64) {
	t.Helper()
	target := w.count.Load() + n
	waitFor(t, fmt.Sprint(n, " more writes"), func() error {
		if missing := target - w.count.Load(); missing > 0 {
			return fmt.Errorf("%d are missing", missing)
		}
		return nil
	})
}

// verify stops the writer once it has shown that writes succeed, and fails the test if an acknowledged write is lost.
func (w *writer) verify(t *testing.T) {
	t.Helper()
	w.waitForWrites(t, 5)
	w.stop()
	t.Logf("%d writes were acknowledged, and %d failed", len(w.acknowledged), w.failed)
	w.verifyStored(t)
}

// verifyStored fails the test if a write that the stopped writer saw acknowledged is lost.
func (w *writer) verifyStored(t *testing.T) {
	t.Helper()
	var pairs api.KVPairs
	waitFor(t, "a consistent read", func() (err error) {
		pairs, _, err = w.release.lictor.KV().List("writes/", &api.QueryOptions{RequireConsistent: true})
		return err
	})
	stored := map[string]string{}
	for _, pair := range pairs {
		stored[pair.Key] = string(pair.Value)
	}
	for _, key := range w.acknowledged {
		if stored[key] != key {
			t.Errorf("the acknowledged write of %s is lost", key)
		}
	}
}

// watchQuorum fails the test if fewer than two servers are up. A pod is up from when it is first ready until it stops or is deleted.
// Readiness itself would not do, because an election on a busy machine can make all servers unready.
func (r *release) watchQuorum(t *testing.T) (stop func()) {
	wasReady := map[string]bool{}
	lost := false
	return repeat(t, pollInterval, func() {
		servers, err := r.pods("lictor")
		if err != nil || lost {
			return
		}
		var up []string
		for _, p := range servers {
			if p.ready() {
				wasReady[p.Metadata.UID] = true
			}
			if wasReady[p.Metadata.UID] && p.running() {
				up = append(up, p.Metadata.Name)
			}
		}
		if len(up) < 2 {
			lost = true
			t.Errorf("the quorum is lost: only %v are up", up)
		}
	})
}
