package replicator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

func TestWritesOnlyDifferencesInDependencyOrder(t *testing.T) {
	withPair(t, func(p *pair) {
		for _, table := range []*state.Table[record]{policies, tokens} {
			p.set(p.primary, table, "same", "1")
			p.set(p.secondary, table, "same", "1")
			p.set(p.primary, table, "new", "1")
			p.set(p.secondary, table, "deleted", "1")
		}
		p.start()
		advance(2 * fullSyncInterval)
		p.wantConverged()
		p.wantCommands("tokens+0-1 policies+1-0 tokens+1-0 policies+0-1")
		if s := p.replicator.Status(); !s.Running || !slices.Equal(s.Indexes, []uint64{11, 13}) || s.LastErrorMessage != "" {
			p.Errorf("status: %+v", s)
		}
	})
}

func TestLocalAndExpiredRowsAreNotReplicated(t *testing.T) {
	withPair(t, func(p *pair) {
		for _, key := range []string{"global", "local-primary", "expired"} {
			p.set(p.primary, tokens, key, "1")
		}
		p.set(p.secondary, tokens, "local-secondary", "2")
		p.start()
		if got := contents(p.secondary, tokens); !maps.Equal(got, map[string]string{"global": "1", "local-secondary": "2"}) {
			p.Errorf("secondary has %v", got)
		}
		rows, err := p.server.Fetch(p.Context(), "root", &FetchRequest{"tokens", []string{"local-primary", "expired", "missing"}})
		if err != nil || len(rows.Rows) != 0 {
			p.Errorf("fetch by key: got %v, %v, want no rows", rows, err)
		}
	})
}

func TestBatchLimits(t *testing.T) {
	withPair(t, func(p *pair) {
		p.set(p.primary, policies, "a", strings.Repeat("x", 2*batchBytes))
		p.set(p.primary, policies, "b", "small")
		for i := range batchRows + 1 {
			p.set(p.primary, tokens, fmt.Sprint("new", i), "1")
			p.set(p.secondary, tokens, fmt.Sprint("old", i), "1")
		}
		p.start()
		p.wantConverged()
		p.wantCommands(fmt.Sprintf("tokens+0-%d tokens+0-1 policies+1-0 policies+1-0 tokens+%[1]d-0 tokens+1-0", batchRows))
	})
}

func TestTokenWaitsForPolicyThatChangedAfterListing(t *testing.T) {
	withPair(t, func(p *pair) {
		p.set(p.primary, policies, "p", "1")
		p.set(p.primary, tokens, "t", "1")
		p.beforeCall = func(method string) error {
			if method == FetchMethod.Name {
				p.set(p.primary, policies, "p", "2")
			}
			return nil
		}
		p.start()
		p.wantConverged()
		p.wantCommands("policies+1-0 tokens+1-0")
	})
}

func TestInsufficientTokenDeletesNothing(t *testing.T) {
	for _, token := range []string{"unknown", "list", "partial"} {
		withPair(t, func(p *pair) {
			p.token = token
			p.set(p.primary, tokens, "secret", "2")
			p.set(p.secondary, tokens, "secret", "1")
			p.start()
			advance(5 * time.Minute)
			p.wantCommands("")
			if s := p.replicator.Status(); !strings.Contains(s.LastErrorMessage, "Permission denied") || !s.LastSuccess.IsZero() {
				p.Errorf("%s: status: %+v", token, s)
			}
			p.locked(func() { p.token = "root" })
			advance(roundInterval) // a new token ends the backoff
			p.wantConverged()
		})
	}
}

func TestRestoreInSecondaryReplicatesAgainImmediately(t *testing.T) {
	withPair(t, func(p *pair) {
		var empty bytes.Buffer
		_, err := p.secondary.DB().Snapshot().WriteTo(&empty)
		p.check(err)
		p.set(p.primary, tokens, "t", "1")
		p.start()
		p.check(p.secondary.DB().Restore(&empty))
		advance(0)
		p.wantConverged()
		p.wantCommands("tokens+1-0 tokens+1-0")
	})
}

func TestConvergesAfterConcurrentWritesAndRPCFailures(t *testing.T) {
	for seed := range uint64(300) {
		withPair(t, func(p *pair) {
			p.Log("seed", seed)
			random := rand.New(rand.NewPCG(seed, 0))
			calls := 0
			p.beforeCall = func(string) error {
				if calls++; calls > 30 {
					return nil
				}
				for range random.IntN(4) {
					table := []*state.Table[record]{policies, tokens}[random.IntN(2)]
					p.set(p.primary, table, fmt.Sprint(random.IntN(3)), []string{"", "a", "b"}[random.IntN(3)])
				}
				if random.IntN(8) == 0 {
					return errors.New("connection reset")
				}
				return nil
			}
			p.start()
			advance(fullSyncInterval / 2) // before the full comparison could repair a difference
			p.wantConverged()
		})
	}
}

func TestGaugesAreReportedOnlyWhileLeading(t *testing.T) {
	withPair(t, func(p *pair) {
		metrics, err := telemetry.New(telemetry.Config{FilterDefault: true})
		p.check(err)
		p.replicator.Metrics = metrics
		expect := func(series string, want bool) {
			p.Helper()
			advance(2 * defaultWait)
			response := httptest.NewRecorder()
			metrics.Prometheus().ServeHTTP(response, httptest.NewRequest("GET", "/metrics", nil))
			if got := strings.Contains(response.Body.String(), "consul_leader_replication_"+series); got != want {
				p.Errorf("series %q reported: got %t, want %t", series, got, want)
			}
		}
		p.set(p.primary, tokens, "a", "1")
		for range 2 {
			ctx, stepDown := context.WithCancel(p.Context())
			p.locked(func() { p.token = "root" })
			go p.replicator.Run(ctx)
			expect("tokens_status 1\n", true)
			expect("tokens_index 10\n", true)
			p.locked(func() { p.token = "revoked" })
			expect("tokens_status 0\n", true)
			stepDown()
			expect("", false)
		}
	})
}

// A revoked token stays valid until the next attempt, so a partition must not build up a long delay.
func TestReplicationResumesSoonAfterAnOutage(t *testing.T) {
	for _, outage := range []error{rpc.ErrNoDatacenter, state.ErrNoLeader} {
		withPair(t, func(p *pair) {
			p.start()
			for i := range 10 {
				p.locked(func() { p.beforeCall = func(string) error { return outage } })
				p.set(p.primary, tokens, "token", strconv.Itoa(i))
				advance(3 * time.Minute)
				p.locked(func() { p.beforeCall = func(string) error { return nil } })
				advance(6 * time.Second)
				p.wantConverged()
			}
		})
	}
}

func TestLossOfLocalRowsIsLogged(t *testing.T) {
	withPair(t, func(p *pair) {
		var log bytes.Buffer
		p.replicator.Logger = slog.New(slog.NewTextHandler(&log, nil))
		for _, key := range []string{"equal", "differs", "new"} {
			p.set(p.primary, policies, key, "primary")
		}
		p.set(p.secondary, policies, "equal", "primary")
		p.set(p.secondary, policies, "differs", "own")
		p.set(p.secondary, policies, "own", "own")
		for i := range maxLoggedRows + 5 {
			p.set(p.secondary, tokens, fmt.Sprintf("t%02d", i), "own")
		}
		p.start()
		p.set(p.primary, policies, "new", "") // ordinary replication is not logged
		advance(time.Minute)
		p.wantConverged()
		got := log.String()
		if !strings.Contains(got, `type=policies deleted=1 overwritten=1 names="own, differs"`) || !strings.Contains(got, "type=tokens deleted=25 overwritten=0") ||
			strings.Contains(got, "t20") || strings.Count(got, "\n") != 2 {
			t.Errorf("the log is:\n%s", got)
		}
	})
}
