package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/apiclient"
)

// A failingAgent responds to queries with its index. During an outage it still serves /cached, except to blocking queries.
type failingAgent struct {
	index    atomic.Int64
	outage   atomic.Pointer[outage]
	requests atomic.Int64

	mu  sync.Mutex
	log strings.Builder
}

// An outage without a status refuses connections.
type outage struct {
	status int
	text   string
}

var (
	agentDown = outage{}
	noServers = outage{http.StatusInternalServerError, "No known Consul servers"}
)

func (a *failingAgent) RoundTrip(r *http.Request) (*http.Response, error) {
	a.requests.Add(1)
	respond := func(status int, body string) (*http.Response, error) {
		header := http.Header{"X-Consul-Index": {fmt.Sprint(a.index.Load())}}
		return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
	}
	query := r.URL.Query()
	wait, _ := time.ParseDuration(query.Get("wait"))
	for start := time.Now(); r.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
		switch o := a.outage.Load(); {
		case o != nil && o.status == 0:
			return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
		case o != nil && (r.URL.Path != "/cached" || query.Has("index")):
			return respond(o.status, o.text)
		case query.Get("index") != fmt.Sprint(a.index.Load()) || time.Since(start) >= wait:
			return respond(http.StatusOK, fmt.Sprintf(`{"api": [{"SourceName": "*", "Action": "allow"}], "v%d": []}`, a.index.Load()))
		}
	}
	return nil, r.Context().Err()
}

func (a *failingAgent) Write(line []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.log.Write(line)
}

func (a *failingAgent) logged(text string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return strings.Count(a.log.String(), text)
}

func watchFailingAgent(t *testing.T, test func(t *testing.T, a *failingAgent, s *watchSet)) {
	synctest.Test(t, func(t *testing.T) {
		a := new(failingAgent)
		a.index.Store(1)
		cl, err := apiclient.New(apiclient.Config{Address: "agent:8500", Transport: a})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		s := newWatchSet(ctx, cl, slog.New(slog.NewTextHandler(a, nil)))
		defer s.running.Wait()
		defer cancel()
		test(t, a, s)
	})
}

// An instance gets traffic again as soon as its agent has rejoined.
func TestWatchesCatchUpAsSoonAsTheAgentIsBack(t *testing.T) {
	for _, o := range []outage{agentDown, noServers} {
		watchFailingAgent(t, func(t *testing.T, a *failingAgent, s *watchSet) {
			intentions, other := intentionsQuery(s.client, "api"), query[map[string]any]{path: "/other"}
			intentions.latest(s)
			other.latest(s)
			for length := 30 * time.Second; length < 33*time.Second; length += 700 * time.Millisecond {
				time.Sleep(time.Minute)
				a.outage.Store(&o)
				time.Sleep(length)
				version := fmt.Sprint("v", a.index.Add(1))
				a.outage.Store(nil)
				time.Sleep(150 * time.Millisecond)
				set, _ := intentions.latest(s)
				entry, _ := other.latest(s)
				if set.matches[version] == nil || (*entry)[version] == nil {
					t.Errorf("after %s of %v, the watches have %v and %v, want %s", length, o, set.matches, *entry, version)
				}
			}
		})
	}
}

func TestWatchBacksOffFromErrorsOfTheServers(t *testing.T) {
	watchFailingAgent(t, func(t *testing.T, a *failingAgent, s *watchSet) {
		a.outage.Store(&outage{http.StatusForbidden, "ACL not found"})
		intentionsQuery(s.client, "api").latest(s)
		time.Sleep(time.Minute)
		if n := a.requests.Load(); n > 30 {
			t.Errorf("%d requests in a minute", n)
		}
	})
}

func TestCachedResponseIsNoRecovery(t *testing.T) {
	watchFailingAgent(t, func(t *testing.T, a *failingAgent, s *watchSet) {
		query[map[string]any]{path: "/cached"}.latest(s)
		time.Sleep(time.Second)
		a.outage.Store(&noServers)
		time.Sleep(time.Minute)
		if failed, recovered, n := a.logged("failed"), a.logged("recovered"), a.requests.Load(); failed != 1 || recovered != 0 || n > 60 {
			t.Errorf("during the outage: %d failures and %d recoveries are logged, for %d requests", failed, recovered, n)
		}
		a.outage.Store(nil)
		time.Sleep(5 * time.Second)
		if recovered := a.logged("recovered"); recovered != 1 {
			t.Errorf("after the outage: %d recoveries are logged", recovered)
		}
	})
}
