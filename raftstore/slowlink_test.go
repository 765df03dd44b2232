package raftstore

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// throttledConn writes at a limited rate and honors the write deadline.
type throttledConn struct {
	net.Conn
	rate     int // bytes per second
	deadline time.Time
}

func (c *throttledConn) SetDeadline(t time.Time) error {
	c.deadline = t
	return c.Conn.SetDeadline(t)
}

func (c *throttledConn) Write(p []byte) (int, error) {
	took := time.Duration(len(p)) * time.Second / time.Duration(c.rate)
	if left := time.Until(c.deadline); !c.deadline.IsZero() && left < took {
		time.Sleep(left)
		return 0, os.ErrDeadlineExceeded
	}
	time.Sleep(took)
	return c.Conn.Write(p)
}

func TestSlowFollowerCatchesUp(t *testing.T) {
	for name, tc := range map[string]struct {
		values, size, rate int
		snapshot           bool
	}{
		"many entries":    {values: 80, size: 64 << 10, rate: 256 << 10},
		"one large entry": {values: 1, size: 2 << 20, rate: 100 << 10},
		"snapshot":        {values: 7, size: 64 << 10, rate: 16 << 10, snapshot: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var slow atomic.Value
				c := newCluster(t, func(conf *Config) {
					dial := conf.Dial
					conf.TrailingLogs = 1
					conf.Dial = func(ctx context.Context, id, address string) (net.Conn, error) {
						conn, err := dial(ctx, id, address)
						if err != nil || slow.Load() != id {
							return conn, err
						}
						return &throttledConn{Conn: conn, rate: tc.rate}, nil
					}
				}, "a", "b", "c")
				leader := c.awaitLeader()
				id := c.other(leader.ID).ID
				c.kill(id)
				for i := range tc.values {
					c.put(fmt.Sprint(i), strings.Repeat("x", tc.size))
				}
				if tc.snapshot {
					if err := leader.Snapshot(); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(30 * time.Second) // Smaller batches that were started earlier have failed by then.
				slow.Store(id)
				c.start(id)
				c.await("the follower catches up", func() bool { return c.server(id).raft.AppliedIndex() >= leader.raft.LastIndex() })
				c.requireConverged()
			})
		})
	}
}
