package watch

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/reason"
)

// A fakeLocks serves one lock key and the watched key "k". It fails some transactions.
type fakeLocks struct {
	fail func(txn int) error // for the transaction with this number, counted from 1

	mu    sync.Mutex // guards the fields below
	key   pair
	txns  int
	index uint64
}

func (f *fakeLocks) Get(ctx context.Context, q Request) (Response, error) {
	if q.Index != 0 {
		<-ctx.Done()
		return Response{}, ctx.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.key
	if q.Name == "k" {
		p = pair{Key: "k"}
	}
	body, err := json.Marshal([]pair{p})
	return Response{Body: body, Index: f.index}, err
}

func (f *fakeLocks) Put(_ context.Context, path string, body []byte) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch path {
	case "/v1/txn":
		f.txns++
		if err := f.fail(f.txns); err != nil {
			return nil, err
		}
		var ops []struct{ KV kvOp }
		if err := json.Unmarshal(body, &ops); err != nil {
			return nil, err
		}
		f.key.Session, f.key.Value = ops[1].KV.Session, ops[1].KV.Value
	case "/v1/session/destroy/session-1":
		if f.key.Session == "session-1" {
			f.key.Session = ""
		}
	}
	return []byte(`{"ID": "session-1"}`), nil
}

func TestSingletonTellsQuotaRefusalFromLostRace(t *testing.T) {
	rolledBack := errors.New(`Unexpected response code: 409 ({"Errors":[{"OpIndex":1,"What":"..."}]})`)
	lostRace, refused := reason.With(rolledBack, reason.RolledBack), reason.WithSubject(rolledBack, reason.Quota, "team")
	for name, c := range map[string]struct {
		txn      int
		err      error
		failures int
	}{
		"lost race":             {1, lostRace, 0},
		"refused lock":          {1, refused, 1},
		"refused record of run": {2, refused, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api := &fakeLocks{index: 1, fail: func(txn int) error { return map[int]error{c.txn: c.err}[txn] }}
				var failures []string
				var runs, holds int
				s := &Singleton{Source: api, Locks: api, Key: "lock", Query: Query{Type: "key", Key: "k"},
					Handle: func(context.Context, Change) error { runs++; return nil },
					Failed: func(err error, _ time.Duration) { failures = append(failures, err.Error()) },
					Held:   func(bool) { holds++ },
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := s.Run(ctx); !errors.Is(err, context.DeadlineExceeded) {
					t.Fatal(err)
				}
				if len(failures) != c.failures || strings.Count(strings.Join(failures, "\n"), `quota "team"`) != c.failures {
					t.Errorf("reported %q", failures)
				}
				if runs != 1 || holds != 2 || len(api.key.Value) == 0 {
					t.Errorf("%d runs, %d changes of the lock, checkpoint %q", runs, holds, api.key.Value)
				}
			})
		})
	}
}

// A limitedLocks refuses blocking queries, as a quota does.
type limitedLocks struct{ *fakeLocks }

func (l limitedLocks) Get(ctx context.Context, q Request) (Response, error) {
	if q.Index != 0 {
		return Response{}, reason.WithSubject(errors.New("status 429"), reason.Quota, "team")
	}
	return l.fakeLocks.Get(ctx, q)
}

func TestSingletonReportsQuotaThatBlocksLockMonitoring(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &fakeLocks{index: 1, fail: func(int) error { return nil }}
		var failures []string
		s := &Singleton{Source: api, Locks: limitedLocks{api}, Key: "lock", Query: Query{Type: "key", Key: "k"},
			Handle: func(context.Context, Change) error { return nil },
			Failed: func(err error, _ time.Duration) { failures = append(failures, err.Error()) },
			Held:   func(bool) {},
		}
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		if err := s.Run(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		if len(failures) != 1 || !strings.Contains(failures[0], `quota "team"`) {
			t.Errorf("reported %q", failures)
		}
	})
}

// A losingLocks takes the lock away when it is monitored, unless renewals fail.
type losingLocks struct {
	*fakeLocks
	sessions string // the response of /v1/session/info, or "" for an error
	renewal  error
}

func (l losingLocks) Get(ctx context.Context, q Request) (Response, error) {
	switch {
	case q.Path == "/v1/session/info/" && l.sessions == "":
		return Response{}, errors.New("no leader")
	case q.Path == "/v1/session/info/":
		return Response{Body: []byte(l.sessions)}, nil
	case q.Name == "lock" && q.Index != 0 && l.renewal == nil:
		return Response{Body: []byte(`[{"Key": "lock"}]`), Index: q.Index + 1}, nil
	}
	return l.fakeLocks.Get(ctx, q)
}

func (l losingLocks) Put(ctx context.Context, path string, body []byte) ([]byte, error) {
	if path == "/v1/session/renew/session-1" {
		return nil, l.renewal
	}
	return l.fakeLocks.Put(ctx, path, body)
}

func TestSingletonReportsWhyItLostTheLock(t *testing.T) {
	for want, api := range map[string]losingLocks{
		"the session was invalidated; the leader's log": {sessions: `[]`},
		"the session still exists":                      {sessions: `[{"ID": "session-1"}]`},
		"has the reason if the session was invalidated": {},
		"for 10s: the agent stopped answering":          {renewal: context.DeadlineExceeded},
		"requests to the agent fail: refused; see":      {renewal: errors.New("refused")},
	} {
		synctest.Test(t, func(t *testing.T) {
			api.fakeLocks = &fakeLocks{index: 1, fail: func(int) error { return nil }}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var got error
			s := &Singleton{Source: api, Locks: api, Key: "lock", Query: Query{Type: "key", Key: "k"},
				Handle: func(context.Context, Change) error { return nil },
				Failed: func(err error, _ time.Duration) { got = err; cancel() },
				Held:   func(bool) {},
			}
			if err := s.Run(ctx); !errors.Is(err, context.Canceled) || !strings.Contains(got.Error(), want) {
				t.Errorf("reported %v and returned %v, want %q", got, err, want)
			}
		})
	}
}

func TestLockDelayOutlastsAHandlerOutsideTheAgent(t *testing.T) {
	outside := lock{ttl: sessionTTL, stopTime: 5 * time.Second}
	if got := outside.delay(); got <= outside.ttl+outside.stopTime {
		t.Errorf("a rival can start after %s", got)
	}
	if got := (&lock{ttl: sessionTTL}).delay(); got != lockDelay {
		t.Errorf("an agent's own handler delays a takeover by %s", got)
	}
}
