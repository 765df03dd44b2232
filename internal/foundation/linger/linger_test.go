package linger

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func closedRequest(g *Group, source string, kind Kind) *Context {
	conn, closeConn := context.WithCancel(context.Background())
	closeConn()
	c := new(Context)
	c.Start(conn, g, source, kind)
	return c
}

func TestLifetimeAfterClose(t *testing.T) {
	nothing, retry := func(context.Context) {}, func(ctx context.Context) { MayRetry(ctx) }
	leaderForAMinute := func(ctx context.Context) {
		start := time.Now()
		Sending(ctx, func() bool { return time.Since(start) < time.Minute })
	}
	for name, c := range map[string]struct {
		kind  Kind
		event func(context.Context)
		want  time.Duration
	}{
		"retried read":          {Read, retry, Grace + extension},
		"queued read":           {Read, Queued, extension},
		"slow blocking query":   {Blocking, nothing, Grace},
		"queued blocking query": {Blocking, Queued, 0},
		"blocked query":         {Blocking, Block, 0},
		"write":                 {Write, nothing, Grace},
		"retried write":         {Write, retry, 0},
		"write at the leader":   {Write, leaderForAMinute, time.Minute},
		"read-only transaction": {Write, ReadOnly, Grace + extension},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, start := new(Group), time.Now()
			ctx, cancel := context.WithCancel(closedRequest(g, "a", c.kind))
			defer cancel()
			c.event(ctx)
			<-ctx.Done()
			if got := time.Since(start); got != c.want || g.reads.total+g.extended.total > 0 {
				t.Errorf("%s ended after %v, want %v; still counted: %d", name, got, c.want, g.reads.total+g.extended.total)
			}
		})
	}
}

func TestClosedReadsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := new(Group)
		for _, source := range []string{"a", "b"} {
			for range 2 * maxReads {
				closedRequest(g, source, Read).Done()
			}
		}
		for _, want := range []int{maxReads, maxExtended, 0} {
			if synctest.Wait(); g.Reads("a") != want || g.Reads("b") != want {
				t.Errorf("%d and %d reads continue, want %d each", g.Reads("a"), g.Reads("b"), want)
			}
			time.Sleep(extension)
		}
	})
}

func TestOpenRequestLastsUntilEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(Context)
		c.Start(t.Context(), new(Group), "a", Write)
		done := c.Done()
		Block(c)
		if time.Sleep(time.Hour); !MayRetry(c) {
			t.Error("the request ended although its client waits")
		}
		c.End()
		<-done
	})
}
