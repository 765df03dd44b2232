package raftstore

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFollowersApplyCommitsPromptly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c", "d", "e")
		c.awaitLeader()
		for i := range 20 {
			time.Sleep(300 * time.Millisecond)
			want := fmt.Sprint(i)
			c.put("key", want)
			time.Sleep(10 * time.Millisecond)
			for id, s := range c.all() {
				if got := value(s.Node, "key"); got != want {
					t.Fatalf("%s has %q 10 ms after the commit of %q", id, got, want)
				}
			}
		}
	})
}

func TestNoCommitPollsWhenBusyOrIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var polls atomic.Int64
		c := newCluster(t, func(conf *Config) {
			next := conf.FetchReadIndex
			conf.FetchReadIndex = func(ctx context.Context, r ReadIndex) (ReadPoint, error) {
				polls.Add(1)
				return next(ctx, r)
			}
		}, "a", "b", "c")
		c.awaitLeader()
		write := func() int64 {
			for range 3 * commitPollBurst {
				c.put("key", "value")
				time.Sleep(3 * time.Millisecond)
			}
			return polls.Swap(0)
		}
		if burst, sustained := write(), write(); burst == 0 || sustained != 0 {
			t.Errorf("%d polls in the initial burst, %d under sustained load", burst, sustained)
		}
		time.Sleep(time.Minute)
		if got := polls.Load(); got > 2 {
			t.Errorf("%d polls after the last write, want at most one per follower", got)
		}
	})
}
