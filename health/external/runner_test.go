package external

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A fakeLeader gives all checks to the server "s1", and counts its reports.
type fakeLeader struct{ reports int }

func (l *fakeLeader) Call(_ context.Context, _ rpc.Header, _ string, _, reply any) error {
	if a, ok := reply.(*Assignment); ok {
		a.Servers = []string{"s1"}
		return nil
	}
	l.reports++
	return errors.New("not stored")
}

func TestResultsFromBeforeALapsedLeaseAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, err := state.NewLocal(1, slices.Concat(catalog.Tables(), clusterreg.Tables())...)
		if err != nil {
			t.Fatal(err)
		}
		_, err = log.Apply(t.Context(), &catalog.Register{Node: "ext", Address: "192.0.2.7", NodeMeta: map[string]string{"external-node": "true"},
			Checks: []*catalog.Check{{CheckID: "db", Definition: catalog.CheckTarget{TCP: "192.0.2.7:80"}}}})
		if err != nil {
			t.Fatal(err)
		}
		leader := &fakeLeader{}
		r := NewRunner(Config{ServerID: "s1", DB: log.DB(), Caller: leader, Log: slog.New(slog.DiscardHandler),
			FollowsLog: func() bool { return true }, DiscardOutput: func() bool { return false },
			AllowedNetworks: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
			Dial: func(context.Context, string, string) (net.Conn, error) {
				conn, _ := net.Pipe()
				return conn, nil
			}})
		r.checks = newCheckSet(&r.Config)
		defer r.checks.close()
		for _, pause := range []time.Duration{maxFirstDelay, leaseTime + time.Second, 0} { // as if the process were frozen
			r.round(t.Context())
			time.Sleep(pause)
		}
		if leader.reports != 1 {
			t.Errorf("got %d reports, want only the one before the lease lapsed", leader.reports)
		}
	})
}

func TestLagCountsFromTheOldestMissingIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for behind, want := range map[uint64]bool{0: false, 3: false, 8: true} { // seconds; the leader writes once a second
			var l lag
			exceeded := false
			for index := uint64(100); index < 130; index++ {
				exceeded = l.exceeded(index-behind) || exceeded
				l.expect(index)
				time.Sleep(time.Second)
			}
			if exceeded != want {
				t.Errorf("%d s behind: exceeded is %t", behind, exceeded)
			}
			if l.exceeded(130) {
				t.Errorf("%d s behind: still exceeded after catching up", behind)
			}
		}
	})
}
