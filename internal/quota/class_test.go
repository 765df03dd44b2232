package quota

import (
	"context"
	"testing"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

type classified struct {
	class   rpc.Class
	subject string
}

func (c *classified) Classify(*state.Tx) (rpc.Class, string) { return c.class, c.subject }

// admitted sends requests one after the other, and returns how many were admitted and how long they took.
func (f *fixture) admitted(r Request, times int) (n int, took time.Duration) {
	r.Traits, r.Authorizer = &tenantTraits, token(alice)
	start := time.Now()
	for range times {
		if _, err := f.Admit(context.Background(), &r); err == nil {
			n++
		}
	}
	return n, time.Since(start)
}

func TestAllowancesAreBoundedForEachToken(t *testing.T) {
	withLimiter(t, func(f *fixture) {
		f.set(Quota{Name: "q", AccessorID: alice, MaxWriteRate: 0.001})
		f.expect(alice, write, 1)
		for _, c := range []struct {
			args     classified
			admitted int
			took     time.Duration
		}{
			{classified{rpc.ClassHeartbeat, "a"}, 101, 0},
			{classified{rpc.ClassHeartbeat, "b"}, 101, 0},
			{classified{rpc.ClassHeartbeat, "c"}, 101, time.Second},
			{classified{rpc.ClassWithdrawal, "a"}, 101, 0},
			{classified{rpc.ClassWithdrawal, "b"}, 101, 25 * time.Second}, // only the first does not wait
			{classified{rpc.ClassMixedWithdrawal, ""}, 10, 0},
			{classified{rpc.ClassOperator, ""}, 0, 0}, // the token lacks the permission
			{classified{rpc.ClassTenant, ""}, 0, 0},
		} {
			if n, took := f.admitted(Request{Demand: write, Args: &c.args}, 101); n != c.admitted || took != c.took {
				t.Errorf("%+v: admitted %d in %v", c, n, took)
			}
		}
	})
}

func TestLockWatchesHaveTheirOwnSlots(t *testing.T) {
	withLimiter(t, func(f *fixture) {
		f.set(Quota{Name: "q", AccessorID: alice, MaxBlockingQueries: 2})
		watch := Request{Demand: blocking, Args: &classified{class: rpc.ClassLockWatch}}
		if n, _ := f.admitted(watch, maxLockWatches+10); n != maxLockWatches+2 {
			t.Errorf("admitted %d watches", n)
		}
	})
}

func TestLaggingFollowerCatchesUpBeforeItRefusesALockWatch(t *testing.T) {
	withLimiter(t, func(f *fixture) {
		f.set(Quota{Name: "q", AccessorID: alice, MaxReadRate: 0.001})
		f.expect(alice, read, 1)
		args := new(classified)
		if n, _ := f.admitted(Request{Demand: read, Args: args, CatchUp: func(context.Context) { args.class = rpc.ClassLockWatch }}, 1); n != 1 {
			t.Error("the read was refused")
		}
	})
}
