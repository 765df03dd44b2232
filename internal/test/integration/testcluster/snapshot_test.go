package testcluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// Snapshot saves and restores are relayed through a third datacenter when the direct link is cut.
func TestSnapshotIsRelayedAroundCutLink(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 1, "", func(f *Federation) {
		remote := f.DC(3).Leader()
		f.Partition(1, 3)
		for _, n := range f.DC(1).Running() {
			remote.Put("k", "saved at "+n.Name)
			snapshot := n.Request("GET", "/v1/snapshot?dc=dc3", "")
			if !snapshot.OK() || snapshot.Header.Get("X-Consul-Index") == "" || len(snapshot.Body) < 100 {
				t.Fatalf("%s saves: %d %v %d bytes", n.Name, snapshot.Status, snapshot.Header, len(snapshot.Body))
			}
			remote.Put("k", "changed")
			if a := n.Request("PUT", "/v1/snapshot?dc=dc3", snapshot.Body); !a.OK() {
				t.Fatalf("%s restores: %d %s", n.Name, a.Status, a.Body)
			}
			f.DC(3).Eventually("the key is restored", func() bool { return remote.Get("/v1/kv/k?raw") == "saved at "+n.Name })
			if a := n.Request("PUT", "/v1/snapshot?dc=dc3", snapshot.Body[:len(snapshot.Body)/2]); a.OK() {
				t.Errorf("%s restored a truncated snapshot", n.Name)
			}
		}
		f.Partition(2, 3)
		for _, n := range f.DC(1).Running() {
			f.DC(1).Eventually("dc3 is unreachable", func() bool {
				a := n.Request("GET", "/v1/snapshot?dc=dc3", "")
				return a.Status == http.StatusInternalServerError && strings.HasPrefix(a.Body, "Remote DC has no server currently reachable")
			})
			start := time.Now()
			a := n.Request("PUT", "/v1/snapshot?dc=dc3", "x")
			if took := time.Since(start); a.Status != http.StatusInternalServerError || !strings.HasPrefix(a.Body, "Remote DC has no server currently reachable") || took > time.Second {
				t.Errorf("%s: restore without a route: %d %s after %s", n.Name, a.Status, a.Body, took)
			}
		}
	})
}

// If a link is cut during a snapshot transfer, a save is aborted and a restore changes nothing.
func TestLinkCutDuringSnapshotTransfer(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 1, "", func(f *Federation) {
		remote, local := f.DC(3).Leader(), f.DC(1).Node("dc1-c1")
		for i := range 8 {
			value := make([]byte, 500<<10)
			_, _ = rand.Read(value)
			remote.Put(fmt.Sprintf("big%d", i), string(value))
		}
		f.Partition(1, 3) // requests are relayed through dc2
		snapshot := local.Request("GET", "/v1/snapshot?dc=dc3", "")
		if !snapshot.OK() {
			t.Fatalf("%d %s", snapshot.Status, snapshot.Body)
		}
		remote.Put("since", "v")
		cut := func() { f.Partition(2, 3) }

		start := time.Now()
		saved, aborted := local.transferSnapshot("GET", nil, &faultTrigger{after: 1 << 20, fault: cut})
		if took := time.Since(start); !aborted || saved.Body.Len() >= len(snapshot.Body) || took > 15*time.Second {
			t.Errorf("interrupted save: %d, aborted %t, %d bytes of %d, after %s", saved.Code, aborted, saved.Body.Len(), len(snapshot.Body), took)
		}
		f.Net.HealAll()
		f.Partition(1, 3)
		f.DC(1).Eventually("dc3 is reached", func() bool { return local.remoteValue(3, "since") == "v" })

		start = time.Now()
		body := &faultTrigger{from: strings.NewReader(snapshot.Body), after: 1 << 20, fault: cut}
		restored, _ := local.transferSnapshot("PUT", body, &faultTrigger{})
		if took := time.Since(start); restored.Code != http.StatusInternalServerError || restored.Body.Len() == 0 || took > 15*time.Second {
			t.Errorf("interrupted restore: %d %q after %s", restored.Code, restored.Body, took)
		}
		f.DC(3).Sleep(10 * time.Second)
		if v, err := remote.Value("since", ""); v != "v" || err != nil {
			t.Errorf("a truncated snapshot was restored: %q %v", v, err)
		}
	})
}

// A faultTrigger counts transferred bytes and calls fault once when they reach after.
type faultTrigger struct {
	from  io.Reader
	done  int
	after int
	fault func()
}

func (b *faultTrigger) count(n int) {
	if b.done += n; b.fault != nil && b.done >= b.after {
		b.fault()
		b.fault = nil
	}
}

// Read implements io.Reader.
func (b *faultTrigger) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	b.count(n)
	return n, err
}

// transferSnapshot saves or restores a snapshot of dc3 and reports whether the response was aborted.
func (n *Node) transferSnapshot(method string, body io.Reader, trigger *faultTrigger) (w *httptest.ResponseRecorder, aborted bool) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	w = httptest.NewRecorder()
	defer func() {
		if p := recover(); p != nil {
			err, ok := p.(error)
			if aborted = ok && errors.Is(err, http.ErrAbortHandler); !aborted {
				panic(p)
			}
		}
	}()
	n.Handler().ServeHTTP(&faultyWriter{w, trigger}, httptest.NewRequestWithContext(ctx, method, "/v1/snapshot?dc=dc3", body))
	return w, false
}

// A faultyWriter is a ResponseWriter that reports written bytes to a faultTrigger.
type faultyWriter struct {
	*httptest.ResponseRecorder
	trigger *faultTrigger
}

// Write implements io.Writer.
func (w *faultyWriter) Write(p []byte) (int, error) {
	w.trigger.count(len(p))
	return w.ResponseRecorder.Write(p)
}
