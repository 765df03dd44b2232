package raftstore

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A hungTask is a leader task of server "a" that ignores the end of its term until it is released.
type hungTask struct {
	release chan struct{}
	running atomic.Int64

	mu  sync.Mutex // guards log
	log strings.Builder
}

func (h *hungTask) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.log.Write(p)
}

// logged counts the log lines that have the message and name the task.
func (h *hungTask) logged(message string) (count int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for line := range strings.Lines(h.log.String()) {
		if strings.Contains(line, message) && strings.Contains(line, "tasks=hung") {
			count++
		}
	}
	return count
}

// startHungTask returns a cluster in which "a" has run the task and then transferred its leadership to "b".
func startHungTask(t *testing.T, ids ...string) (*cluster, *hungTask) {
	h := &hungTask{release: make(chan struct{})}
	c := newCluster(t, func(conf *Config) {
		if conf.ID != "a" {
			return
		}
		conf.Log = slog.New(slog.NewTextHandler(h, nil))
		conf.LeaderTasks = func() []string { return []string{"hung"} }
		conf.Lead = func(ctx context.Context, ready func()) {
			if h.running.Add(1) > 1 {
				t.Error("two terms overlap")
			}
			defer h.running.Add(-1)
			ready()
			<-ctx.Done()
			select {
			case <-h.release:
			case <-t.Context().Done():
			}
		}
	}, ids...)
	c.elect("a")
	c.await("the task runs", func() bool { return h.running.Load() == 1 })
	c.elect("b")
	return c, h
}

// elect transfers the leadership to a server, and waits until it has won its election.
func (c *cluster) elect(id string) {
	c.t.Helper()
	from, to := c.awaitLeader(), c.server(id)
	if from.ID == id {
		return
	}
	term := from.raft.CurrentTerm()
	if err := from.Transfer(c.t.Context(), Peer{ID: id}); err != nil {
		c.t.Fatal(err)
	}
	c.await(id+" is elected", func() bool { return to.lead.elected.Load() > term })
}

func TestHungLeaderTaskTransfersLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, h := startHungTask(t, "a", "b", "c")
		a := c.server("a")
		c.elect("a")
		for _, wait := range []time.Duration{10 * time.Second, time.Minute} {
			time.Sleep(wait - 4*time.Second)
			if _, named := a.Leader(); c.leader() != "" || named != "" {
				t.Fatalf("before %s, %q leads and the re-elected server names %q", wait, c.leader(), named)
			}
			time.Sleep(6 * time.Second)
			if leader := c.leader(); leader == "" || leader == "a" {
				t.Fatalf("after %s, %q leads", wait, leader)
			}
			c.put("key", "1")
			c.elect("a")
		}
		if got := h.logged("transferring leadership"); got != 2 {
			t.Errorf("the log names the task at %d transfers, want 2", got)
		}
		close(h.release)
		c.await("the re-elected server leads", a.IsLeader)
		time.Sleep(5 * time.Minute)
		if !a.IsLeader() || h.running.Load() != 1 {
			t.Errorf("after the task has ended, %q leads and %d terms run", c.leader(), h.running.Load())
		}
	})
}

func TestSlowLeaderTaskCausesNoTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, h := startHungTask(t, "a", "b", "c")
		c.elect("a")
		term := c.server("a").raft.CurrentTerm()
		time.Sleep(8 * time.Second)
		close(h.release)
		time.Sleep(time.Minute)
		if a := c.server("a"); !a.IsLeader() || a.raft.CurrentTerm() != term || h.logged("") > 0 {
			t.Errorf("%q leads in term %d, want %d; %d lines name the task", c.leader(), a.raft.CurrentTerm(), term, h.logged(""))
		}
	})
}

func TestSoleVoterWaitsForHungLeaderTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, h := startHungTask(t, "a", "b")
		a := c.server("a")
		c.elect("a")
		if err := a.raft.RemoveServer("b", 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Second)
		if got := h.logged("no other voter"); got != 2 || a.IsLeader() {
			t.Errorf("%d log lines, want 2; leading = %t", got, a.IsLeader())
		}
		close(h.release)
		c.await("the sole voter leads", a.IsLeader)
	})
}

// Raft's main loop blocks if nobody receives its notifications.
func TestHungLeaderTaskDoesNotBlockRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startHungTask(t, "a", "b")
		for range 10 {
			c.elect("a")
			if err := c.server("a").StepDown(t.Context()); err != nil {
				t.Fatal(err)
			}
			c.put("key", "1")
		}
	})
}

func TestStopAbandonsHungLeaderTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, h := startHungTask(t, "a", "b", "c")
		start := time.Now()
		c.kill("a")
		if took := time.Since(start); took < 9*time.Second || took > 12*time.Second || h.logged("have not ended") != 1 {
			t.Errorf("the stop took %s, and %d lines name the task", took, h.logged("have not ended"))
		}
	})
}
