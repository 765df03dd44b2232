package jwt

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

func TestKeyRotationAndIssuerOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := newKey(t)
		b, _ := newKey(t)
		k, err := New(Config{JWKSURL: "https://issuer.invalid", BoundAudiences: []string{"cluster"}}, Keys{})
		if err != nil {
			t.Fatal(err)
		}
		var published atomic.Pointer[namedKey]
		k.remote.fetch = func(context.Context, *discoveryDocument) (*keySet, error) {
			time.Sleep(time.Second)
			if key := published.Load(); key != nil {
				return &keySet{keys: []namedKey{*key}, fetched: time.Now()}, nil
			}
			return nil, errors.New("issuer is down")
		}
		check := func(step string, key any, accept, waits bool) {
			t.Helper()
			start := time.Now()
			_, err := k.Check(t.Context(), signed(t, jwt.SigningMethodES256, key, validClaims()), nil)
			if (err == nil) != accept || (time.Since(start) > 0) != waits {
				t.Errorf("%s: %v after %s", step, err, time.Since(start))
			}
		}
		published.Store(&namedKey{"a", a.Public()})
		check("first login", a, true, true)
		published.Store(&namedKey{"b", b.Public()})
		check("key published right after a fetch", b, true, true)
		published.Store(nil)
		check("unknown key during an outage", a, false, true)
		check("known key after a failed fetch", b, true, false)
		time.Sleep(2 * refreshAfter)
		check("old key during an outage", b, true, false)
		synctest.Wait()
		check("known key during a fetch", b, true, false)
		published.Store(&namedKey{"a", a.Public()})
		time.Sleep(2 * time.Second)
		check("withdrawn key", b, false, true)
	})
}

func TestFetchesAreSharedAndRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down, fetches := errors.New("issuer is down"), 0
		r := newRemote(keySource{}, Keys{}.logger())
		r.fetch = func(context.Context, *discoveryDocument) (*keySet, error) {
			fetches++
			return nil, down
		}
		var logins sync.WaitGroup
		for range 300 {
			logins.Go(func() {
				if err := r.refresh(t.Context()); !errors.Is(err, down) {
					t.Errorf("got %v", err)
				}
			})
			time.Sleep(fetchInterval / 100)
		}
		logins.Wait()
		if fetches > fetchBurst+4 {
			t.Errorf("%d fetches in three intervals", fetches)
		}
	})
}

func TestRetryAfter(t *testing.T) {
	for header, retries := range map[string]bool{"0": true, "Mon, 01 Jan 2001 00:00:00 GMT": true, "": false, "3600": false} {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) == 1 {
				w.Header().Set("Retry-After", header)
				w.WriteHeader(http.StatusTooManyRequests)
			}
			_, _ = io.Copy(w, r.Body)
		}))
		t.Cleanup(server.Close)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, strings.NewReader(`"review"`))
		if err != nil {
			t.Fatal(err)
		}
		var echo string
		if err := (&Client{server.Client()}).Do(r, &echo); (err == nil && echo == "review") != retries {
			t.Errorf("Retry-After %q: %q, %v", header, echo, err)
		}
	}
}
