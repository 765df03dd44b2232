package watch

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/reason"
)

// A pollingSource serves the watched key. Its blocking queries last a second.
type pollingSource struct {
	index  atomic.Uint64 // also the key's ModifyIndex
	denied atomic.Bool
}

func (p *pollingSource) Get(ctx context.Context, q Request) (Response, error) {
	if q.Index != 0 {
		time.Sleep(time.Second)
	}
	if p.denied.Load() {
		return Response{}, reason.With(errors.New("Permission denied"), reason.PermissionDenied)
	}
	index := p.index.Load() + 1
	return Response{Body: []byte(`[{"Key": "` + strings.Repeat("k", int(index)) + `"}]`), Index: index}, ctx.Err()
}

// A singletonTest runs a Singleton in the background. Read its fields after sleep.
type singletonTest struct {
	source   pollingSource
	locks    fakeLocks
	holds    []bool
	failures []string
	stop     func()
}

func startSingletonTest(t *testing.T, handle func(Change) error) *singletonTest {
	x := &singletonTest{locks: fakeLocks{index: 1, fail: func(int) error { return nil }}}
	s := &Singleton{Source: &x.source, Locks: &x.locks, Key: "lock", Query: Query{Type: "key", Key: "k"},
		Handle: func(_ context.Context, c Change) error { return handle(c) },
		Failed: func(err error, _ time.Duration) { x.failures = append(x.failures, err.Error()) },
		Held:   func(held bool) { x.holds = append(x.holds, held) },
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	x.stop = func() {
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("Run ended with %v", err)
		}
	}
	return x
}

func (x *singletonTest) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestHolderThatCannotReadReleasesTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startSingletonTest(t, func(Change) error { return nil })
		defer x.stop()
		for range 5 { // single failures do not add up
			x.sleep(5500 * time.Millisecond)
			x.source.denied.Store(true)
			x.sleep(time.Second)
			x.source.denied.Store(false)
		}
		if !slices.Equal(x.holds, []bool{true}) {
			t.Fatalf("after brief failures the lock changed: %v", x.holds)
		}
		x.source.denied.Store(true)
		x.sleep(5 * time.Minute)
		if !slices.Equal(x.holds, []bool{true, false}) || x.locks.key.Session != "" {
			t.Fatalf("changes of the lock: %v, session %q", x.holds, x.locks.key.Session)
		}
		if last := x.failures[len(x.failures)-1]; !strings.Contains(last, "no agent runs the handler") || strings.Contains(last, "key:write") {
			t.Errorf("reported %q", last)
		}
		x.source.denied.Store(false)
		x.sleep(15 * time.Second)
		if !slices.Equal(x.holds, []bool{true, false, true}) {
			t.Errorf("changes of the lock: %v", x.holds)
		}
	})
}

func TestUnavailableHandlerIsRetriedInOrder(t *testing.T) {
	for _, c := range []struct {
		outage time.Duration
		want   []uint64
	}{{20 * time.Second, []uint64{1, 2}}, {90 * time.Second, []uint64{2}}} {
		synctest.Test(t, func(t *testing.T) {
			var delivered []uint64
			back := time.Now().Add(c.outage)
			x := startSingletonTest(t, func(change Change) error {
				if time.Now().Before(back) {
					return ErrUnavailable
				}
				delivered = append(delivered, change.Index)
				return nil
			})
			defer x.stop()
			x.sleep(5 * time.Second)
			x.source.index.Add(1)
			x.sleep(5 * time.Minute)
			if !slices.Equal(delivered, c.want) {
				t.Errorf("outage of %s: delivered %v, want %v", c.outage, delivered, c.want)
			}
		})
	}
}

func TestRetriesEndWithTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		x := startSingletonTest(t, func(Change) error { attempts++; return ErrUnavailable })
		defer x.stop()
		x.sleep(2 * time.Second)
		x.locks.mu.Lock()
		x.locks.key.Session = "another agent's"
		x.locks.mu.Unlock()
		x.sleep(time.Minute)
		if attempts != 2 || len(x.locks.key.Value) != 0 {
			t.Errorf("%d attempts, checkpoint %q", attempts, x.locks.key.Value)
		}
	})
}

func TestHTTPHandlerReportsUnavailability(t *testing.T) {
	var status atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) }))
	h := &HTTP{URL: server.URL, Method: http.MethodPost, Timeout: time.Minute}
	for code, want := range map[int64]bool{200: false, 400: false, 404: false, 408: true, 429: true, 500: true, 503: true} {
		status.Store(code)
		if _, err := h.Handle(t.Context(), Change{}); errors.Is(err, ErrUnavailable) != want {
			t.Errorf("status %d: %v", code, err)
		}
	}
	server.Close()
	if _, err := h.Handle(t.Context(), Change{}); !errors.Is(err, ErrUnavailable) {
		t.Errorf("closed port: %v", err)
	}
}
