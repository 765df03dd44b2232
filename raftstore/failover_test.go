package raftstore

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Failover after the leader's process exits does not wait for the heartbeat timeout.
func TestFastFailover(t *testing.T) {
	for _, ids := range [][]string{{"a", "b", "c"}, {"a", "b", "c", "d", "e"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, nil, ids...)
			for range 3 {
				old := c.awaitLeader().ID
				c.put("key", "value")
				term := c.server(old).raft.CurrentTerm()
				start := time.Now()
				c.kill(old)
				c.put("key", "later")
				took := time.Since(start)
				if took > 300*time.Millisecond {
					t.Errorf("%d servers: %s without a leader", len(ids), took)
				}
				if now := c.server(c.leader()).raft.CurrentTerm(); now != term+1 {
					t.Errorf("%d elections", now-term)
				}
				t.Log(len(ids), "servers:", took)
				c.start(old)
				time.Sleep(10 * time.Second)
			}
			c.requireConverged()
		})
	}
}

// Followers notice the leader's exit even if each of its connections has a request in flight.
func TestFastFailoverWithRequestsInFlight(t *testing.T) {
	for range 10 { // in some runs, Raft has opened a second connection that is idle
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, nil, "a", "b", "c")
			old := c.awaitLeader()
			old.Reconnect() // an idle connection would report the exit
			time.Sleep(time.Second)
			c.put("key", "value")
			old.raft.Barrier(0) // sends a request to each follower
			synctest.Wait()
			start := time.Now()
			c.kill(old.ID)
			c.put("key", "later")
			if took := time.Since(start); took > old.HeartbeatTimeout*3/4 {
				t.Errorf("%s without a leader", took)
			}
		})
	}
}

// On an overloaded host a dial can time out before it is refused. That must not end the fast failover.
func TestFastFailoverSurvivesDialTimeouts(t *testing.T) {
	// The failover usually takes 1.2 s. Followers that draw the same random backoff refuse each other's pre-votes, and each such tie
	// adds up to 125 ms. The limit leaves room for ten ties in a row, and ends before Raft would start an election by itself.
	const heartbeatTimeout, limit = 3 * time.Second, 2600 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		var killed atomic.Int64 // in Unix nanoseconds
		c := newCluster(t, func(conf *Config) {
			conf.HeartbeatTimeout, conf.ElectionTimeout = heartbeatTimeout, heartbeatTimeout
			dial := conf.Dial
			conf.Dial = func(ctx context.Context, id, address string) (net.Conn, error) {
				since := time.Duration(time.Now().UnixNano() - killed.Load())
				conn, err := dial(ctx, id, address)
				if errors.Is(err, syscall.ECONNREFUSED) && since > 2500*time.Microsecond && since < 900*time.Millisecond {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return conn, err
			}
		}, "a", "b", "c")
		c.awaitLeader()
		c.put("key", "value")
		time.Sleep(10 * time.Second)
		old := c.leader()
		term := c.server(old).raft.CurrentTerm()
		start := time.Now()
		killed.Store(start.UnixNano())
		c.kill(old)
		// Each closed connection is a hint. One that is still queued would restart a failover that has ended.
		time.Sleep(10 * time.Millisecond) // a request in flight delays its connection's hint
		synctest.Wait()
		for _, s := range c.all() {
			if s.Node != nil && len(s.failover.hints) > 0 {
				<-s.failover.hints
			}
		}
		c.put("key", "later")
		took := time.Since(start)
		if took > limit {
			t.Errorf("%s without a leader", took)
		}
		if now := c.server(c.leader()).raft.CurrentTerm(); now != term+1 {
			t.Errorf("%d elections", now-term)
		}
		c.requireConverged()
	})
}

// A former leader wins its election even though its pooled connections predate the other servers' restarts.
func TestTransferAfterPeerRestarts(t *testing.T) {
	for _, resets := range []bool{false, true} { // a process restart, or a host reboot
		synctest.Test(t, func(t *testing.T) { transferAfterRestarts(t, resets) })
	}
}

func transferAfterRestarts(t *testing.T, resets bool) {
	c := newCluster(t, nil, "a", "b", "c")
	c.net.resets.Store(resets)
	c.awaitLeader()
	transferTo := func(id string) time.Duration {
		t.Helper()
		start := time.Now()
		if l := c.awaitLeader(); l.ID != id {
			if err := l.transfer.run(t.Context(), []raft.ServerID{raft.ServerID(id)}); err != nil {
				t.Fatalf("transfer from %s to %s: %v", l.ID, id, err)
			}
		}
		c.await(id+" leads", func() bool { return c.leader() == id })
		return time.Since(start)
	}
	for range 5 {
		for _, id := range []string{"a", "b"} {
			transferTo(id)
			time.Sleep(5 * time.Second)
		}
		c.kill("c")
		c.start("c")
		time.Sleep(5 * time.Second)
		transferTo("c")
		c.kill("b")
		c.start("b")
		time.Sleep(5 * time.Second)
		if took := transferTo("a"); took > 300*time.Millisecond {
			t.Errorf("the transfer took %s", took)
		}
	}
}
