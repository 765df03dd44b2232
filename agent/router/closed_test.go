package router

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/consulwire/transport"
	"lictor/internal/foundation/linger"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

const clientTimeout = 200 * time.Millisecond

// doAndClose sends an RPC that takes 5 s, for a client that closes after clientTimeout. It returns the IDs of the servers that got it.
func doAndClose(r *Router, choose func() (rpc.Target, bool), kind linger.Kind) (sentTo string, err error) {
	conn, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	ctx := new(linger.Context)
	ctx.Start(conn, new(linger.Group), "", kind)
	defer ctx.End()
	err = r.Do(ctx, choose, kind == linger.Read, func(ctx context.Context, t rpc.Target) error {
		sentTo += t.ID
		return retry.Sleep(ctx, 5*time.Second)
	})
	return sentTo, err
}

// withFailingProbes runs test in fake time, with a router whose dials fail after a delay.
func withFailingProbes(t *testing.T, delay time.Duration, test func(t *testing.T, r *Router)) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestRouter(t)
		dial := func(ctx context.Context, _ rpc.Target) (net.Conn, error) {
			_ = retry.Sleep(ctx, delay)
			return nil, net.ErrClosed
		}
		r.Pool = &Pool{lictor: rpc.NewPool(rpc.PoolConfig{Dial: dial}), consul: transport.NewPool(nil)}
		defer r.Stop()
		test(t, r)
	})
}

// The retry arrives during the probe, or after it has timed out. Neither RPC is canceled or sent twice.
func TestRetryAfterCloseAvoidsSilentServer(t *testing.T) {
	for _, kind := range []linger.Kind{linger.Read, linger.Write} {
		for _, pause := range []time.Duration{SuspectAfter, ProbeTimeout} {
			withFailingProbes(t, time.Hour, func(t *testing.T, r *Router) {
				expect := func(server string) {
					if sentTo, err := doAndClose(r, r.LeaderOrBest, kind); sentTo != server || err != nil {
						t.Errorf("kind %d, pause %s: sent to %s with error %v, want success at %s", kind, pause, sentTo, err, server)
					}
				}
				go expect("id-1")
				time.Sleep(clientTimeout + pause + time.Millisecond)
				expect("id-2")
				time.Sleep(time.Minute)
			})
		}
	}
}

func TestClosedWriteAtFollowerDoesNotWaitForElection(t *testing.T) {
	const election = 2 * time.Second
	for dialDelay, want := range map[time.Duration]time.Duration{0: linger.Grace, time.Hour: election} {
		withFailingProbes(t, dialDelay, func(t *testing.T, r *Router) {
			leader, _ := r.leader()
			r.alive(leader, 0)
			start := time.Now()
			r.leader = func() (rpc.Target, bool) { return leader, time.Since(start) < election }
			if sentTo, err := doAndClose(r, r.LeaderOrBest, linger.Write); sentTo != "id-2" || err == nil || time.Since(start) != want {
				t.Errorf("sent to %s with error %v after %s, want it canceled after %s", sentTo, err, time.Since(start), want)
			}
		})
	}
}

func TestCloseKeepsBusyLeader(t *testing.T) {
	withPendingWrite(t, func(t *testing.T, w pendingWrite) {
		_, err := doAndClose(w.Router, func() (rpc.Target, bool) { return w.target, true }, linger.Write)
		if healthy := w.Servers.IsHealthy(w.target.ID); err != nil || !healthy {
			t.Errorf("error %v, healthy: %t", err, healthy)
		}
		if err := <-w.result; err != nil {
			t.Error(err)
		}
	})
}
