package apiclient

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A limitedAgent refuses the first requests and records all bodies.
type limitedAgent struct {
	refusals   int
	code       int
	retryAfter string
	bodies     []string
}

func (a *limitedAgent) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	a.bodies = append(a.bodies, string(body))
	w := httptest.NewRecorder()
	if len(a.bodies) <= a.refusals {
		w.Header().Set("Retry-After", a.retryAfter)
		w.WriteHeader(a.code)
	}
	return w.Result(), err
}

func TestRetryAfter(t *testing.T) {
	for _, c := range []struct {
		name              string
		agent             limitedAgent
		stream, noRetry   bool
		timeout           time.Duration
		requests, notices int
		wait              time.Duration
		succeeds          bool
	}{
		{name: "seconds", agent: limitedAgent{3, 429, "2", nil}, requests: 4, notices: 1, wait: 6 * time.Second, succeeds: true},
		{name: "date", agent: limitedAgent{1, 429, "Sat, 01 Jan 2000 00:00:05 GMT", nil}, requests: 2, notices: 1, wait: 5 * time.Second, succeeds: true},
		{name: "endless", agent: limitedAgent{1000, 429, "0", nil}, requests: 61, notices: 2, wait: MaxRetryWait},
		{name: "long delay", agent: limitedAgent{1, 429, "3600", nil}, requests: 1},
		{name: "deadline", agent: limitedAgent{9, 429, "2", nil}, timeout: 3 * time.Second, requests: 2, notices: 1, wait: 2 * time.Second},
		{name: "unhealthy", agent: limitedAgent{1, 429, "", nil}, requests: 1},
		{name: "other status", agent: limitedAgent{1, 503, "1", nil}, requests: 1},
		{name: "streamed body", agent: limitedAgent{1, 429, "1", nil}, stream: true, requests: 1},
		{name: "NoRetry", agent: limitedAgent{1, 429, "1", nil}, noRetry: true, requests: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				notices := 0
				cl, err := New(Config{Transport: &c.agent, OnRateLimit: func(*Status) { notices++ }})
				if err != nil {
					t.Fatal(err)
				}
				ctx := t.Context()
				if c.timeout > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, c.timeout)
					defer cancel()
				}
				r := Request{Method: http.MethodPut, Path: "/v1/kv/a", Body: strings.NewReader("value"), NoRetry: c.noRetry}
				if c.stream {
					r.Body = io.MultiReader(r.Body)
				}
				start := time.Now()
				err = cl.Call(ctx, r, nil)
				_, refused := errors.AsType[*Status](err)
				if (err == nil) != c.succeeds || refused == c.succeeds {
					t.Errorf("error: %v", err)
				}
				if strings.Join(c.agent.bodies, "") != strings.Repeat("value", c.requests) || notices != c.notices || time.Since(start) != c.wait {
					t.Errorf("bodies %q, %d notices, waited %s", c.agent.bodies, notices, time.Since(start))
				}
			})
		})
	}
}

func TestRetryAfterIsInterruptible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, err := New(Config{Transport: &limitedAgent{refusals: 1, code: 429, retryAfter: "30"}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		start := time.Now()
		err = cl.Put(ctx, "/v1/kv/a", nil, "value")
		if !errors.Is(err, context.Canceled) || time.Since(start) != time.Second {
			t.Errorf("after %s: %v", time.Since(start), err)
		}
	})
}
