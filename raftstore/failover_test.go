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

// The end of a leader's process costs no heartbeat time-out.
func TestSuccessionIsSwift(t *testing.T) {
	for _, ids := range [][]string{{"a", "b", "c"}, {"a", "b", "c", "d", "e"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, nil, ids...)
			for range 3 {
				old := c.elected().ID
				c.put("key", "value")
				term := c.at(old).raft.CurrentTerm()
				begin := time.Now()
				c.kill(old)
				c.put("key", "later")
				took := time.Since(begin)
				if took > 300*time.Millisecond {
					t.Errorf("%d servers: %s without a leader", len(ids), took)
				}
				if now := c.at(c.leader()).raft.CurrentTerm(); now != term+1 {
					t.Errorf("%d elections", now-term)
				}
				t.Log(len(ids), "servers:", took)
				c.start(old)
				time.Sleep(10 * time.Second)
			}
			c.equal()
		})
	}
}

// A host that is short of processors may take longer to refuse a connection than anybody waits. That alone is no reason to
// wait for the time-out.
func TestSuccessionOutlivesDialsThatTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var killed atomic.Int64 // in Unix nanoseconds
		c := newCluster(t, func(conf *Config) {
			conf.HeartbeatTimeout, conf.ElectionTimeout = 3*time.Second, 3*time.Second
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
		c.elected()
		c.put("key", "value")
		time.Sleep(10 * time.Second)
		old := c.leader()
		term := c.at(old).raft.CurrentTerm()
		begin := time.Now()
		killed.Store(begin.UnixNano())
		c.kill(old)
		c.put("key", "later")
		took := time.Since(begin)
		if took > 1500*time.Millisecond {
			t.Errorf("%s without a leader", took)
		}
		if now := c.at(c.leader()).raft.CurrentTerm(); now != term+1 {
			t.Errorf("%d elections", now-term)
		}
		c.equal()
	})
}

// Who has led before has kept connections to the others, and wins its election though they have been started anew since.
func TestHandOverAfterRestarts(t *testing.T) {
	for _, resets := range []bool{false, true} { // of processes, or of their machines
		synctest.Test(t, func(t *testing.T) { handOverAfterRestarts(t, resets) })
	}
}

func handOverAfterRestarts(t *testing.T, resets bool) {
	c := newCluster(t, nil, "a", "b", "c")
	c.net.resets.Store(resets)
	c.elected()
	lead := func(id string) time.Duration {
		t.Helper()
		begun := time.Now()
		if l := c.elected(); l.ID != id {
			if err := l.transfer.run(t.Context(), []raft.ServerID{raft.ServerID(id)}); err != nil {
				t.Fatalf("%s hands over to %s: %v", l.ID, id, err)
			}
		}
		c.await(id+" leads", func() bool { return c.leader() == id })
		return time.Since(begun)
	}
	for range 5 {
		for _, id := range []string{"a", "b"} {
			lead(id)
			time.Sleep(5 * time.Second)
		}
		c.kill("c")
		c.start("c")
		time.Sleep(5 * time.Second)
		lead("c")
		c.kill("b")
		c.start("b")
		time.Sleep(5 * time.Second)
		if took := lead("a"); took > 300*time.Millisecond {
			t.Errorf("it took %s", took)
		}
	}
}
