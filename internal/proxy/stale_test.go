package proxy

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/mesh/configentry"
)

// A laggingCluster responds with an index: the leader's, or the follower's to a stale read. Leader index 0 means no leader.
type laggingCluster struct{ indexes atomic.Pointer[serverIndexes] }

type serverIndexes struct{ leader, follower int64 }

func (c *laggingCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("index") {
		time.Sleep(time.Second)
	}
	indexes := c.indexes.Load()
	status, index := http.StatusOK, indexes.leader
	header := http.Header{"X-Consul-Knownleader": {fmt.Sprint(index != 0)}}
	if r.URL.Query().Has("stale") {
		index = indexes.follower
	} else if index == 0 {
		time.Sleep(7 * time.Second)
		status = http.StatusInternalServerError
	}
	header.Set("X-Consul-Index", fmt.Sprint(index))
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(fmt.Sprint(index)))}, nil
}

func TestStaleReadsNeverGoBack(t *testing.T) {
	for _, staleFlag := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := new(laggingCluster)
			cl, err := apiclient.New(apiclient.Config{Transport: c, Stale: staleFlag})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			s := newWatchSet(ctx, cl, slog.New(slog.DiscardHandler))
			defer s.running.Wait()
			defer cancel()
			expect := func(step, path string, within time.Duration, leader, follower, want int64) {
				t.Helper()
				c.indexes.Store(&serverIndexes{leader, follower})
				q := query[int64]{path: path}
				q.latest(s)
				time.Sleep(within)
				got, _ := q.latest(s)
				if outdated, _ := s.outdated.longest(); configentry.OrZero(got) != want || (outdated > 0) != (leader == 0) {
					t.Errorf("%s, -stale=%t: index %d, want %d; outdated for %s", step, staleFlag, configentry.OrZero(got), want, outdated)
				}
			}
			expect("start without a leader", "/a", 8*time.Second, 0, 5, 5)
			expect("the next query does not wait", "/b", time.Second, 0, 5, 5)
			expect("a leader is back", "/a", time.Minute, 9, 9, 9)
			expect("a follower lags", "/a", time.Minute, 0, 7, 9)
			s.stopUnused()
			s.stopUnused()
			expect("the watch starts again", "/a", time.Minute, 0, 7, 0)
			expect("the follower catches up", "/a", time.Minute, 0, 9, 9)
			expect("a snapshot is restored", "/a", time.Minute, 3, 3, 3)
		})
	}
}

func TestFailingWatchesAreOutdated(t *testing.T) {
	for _, o := range []outage{agentDown, noServers, {http.StatusForbidden, "ACL not found"}} {
		for _, path := range []string{"/other", "/cached"} {
			watchFailingAgent(t, func(t *testing.T, a *failingAgent, s *watchSet) {
				query[map[string]any]{path: path}.latest(s)
				time.Sleep(time.Second)
				a.outage.Store(&o)
				time.Sleep(time.Minute)
				if rules, instances := s.outdated.longest(); rules < 59*time.Second || instances != 0 {
					t.Errorf("%s after a minute of %v: rules are outdated for %s, instances for %s", path, o, rules, instances)
				}
				a.outage.Store(nil)
				time.Sleep(5 * time.Second)
				if rules, _ := s.outdated.longest(); rules != 0 {
					t.Errorf("%s after the end of %v: rules are outdated for %s", path, o, rules)
				}
			})
		}
	}
}
