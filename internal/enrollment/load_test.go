package enrollment

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/state"
)

const commitTime = 100 * time.Millisecond

// A slowLog commits concurrent commands together, like Raft on a slow disk.
type slowLog struct{ state.Log }

func (l slowLog) Apply(ctx context.Context, c state.Command) (any, error) {
	time.Sleep(commitTime)
	return l.Log.Apply(ctx, c)
}

func (f *fixture) slowDown() {
	f.cfg.Log, f.cfg.Audit = slowLog{f.cfg.Log}, func(Attempt) {}
	time.Sleep(time.Second) // refills the rate limits
}

func (f *fixture) clients(n int) (all []*agent) {
	for i := range n {
		all = append(all, f.client(fmt.Sprint("c", i), fmt.Sprint("10.0.1.", i)))
	}
	return all
}

// callAll sends the agents' requests at once, and returns how many were rate-limited.
func (f *fixture) callAll(agents []*agent) int {
	var calls sync.WaitGroup
	var limited atomic.Int32
	for _, a := range agents {
		calls.Go(func() {
			if err := f.call(a); err != nil {
				f.refused(err, "too many")
				limited.Add(1)
			}
		})
	}
	calls.Wait()
	return int(limited.Load())
}

// Each step of a CA rotation makes all hosts renew at once.
func TestRenewalsShareACommitAndAreRateLimited(t *testing.T) {
	inCluster(t, func(f *fixture) {
		clients := f.clients(renewalRate + 10)
		for _, c := range clients {
			time.Sleep(time.Second)
			f.join(c)
		}
		f.slowDown()
		start := time.Now()
		limited := f.callAll(clients)
		f.check(limited == 10 && time.Since(start) == commitTime, "%d requests were limited, and the others took %s", limited, time.Since(start))
	})
}

func TestJoinsDoNotDelayRenewalsOrRefusals(t *testing.T) {
	inCluster(t, func(f *fixture) {
		f.slowDown()
		limited := make(chan int)
		go func() { limited <- f.callAll(f.clients(50)) }()
		time.Sleep(commitTime / 2)
		start := time.Now()
		f.refused(f.call(&agent{node: "unknown", role: RoleClient, address: "10.0.2.1"}), "not enrolled")
		f.join(f.founder())
		f.check(time.Since(start) < 2*commitTime, "the requests took %s", time.Since(start))
		f.check(<-limited > 0, "joins wait without a limit")
	})
}

func TestRefusedRequestsDoNotLimitRenewalsFromTheirAddress(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.join(f.client("c1", "10.0.1.1"))
		for range sourceRate {
			f.check(f.call(&agent{node: c.node, role: RoleClient, address: c.address}) != nil, "a request without credentials succeeded")
		}
		for range sourceRate {
			f.join(c)
		}
		f.refused(f.call(c), "too many")
		f.join(f.founder())
	})
}

// Raft can apply a command after its caller has given up and released the lock.
func TestLateRenewalDoesNotRestoreAHost(t *testing.T) {
	inCluster(t, func(f *fixture) {
		f.join(f.client("c1", "10.0.1.1"))
		late := &Change{Renewal: true, Hosts: []Host{*FindHost(f.tx(), "c1")}}
		applies := func() bool { return must(f.cfg.Log.Apply(f.t.Context(), late)).(bool) }
		f.check(applies(), "a current renewal was dropped")
		f.join(f.client("c1", "10.0.1.1"))
		f.check(!applies(), "a renewal restored a replaced host")
		f.ok(f.remove(RemoveRequest{Node: "c1"}))
		f.check(!applies(), "a renewal restored a removed host")
	})
}
