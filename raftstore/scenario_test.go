package raftstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv"
)

// A scenario applies random faults to a cluster and tracks the writes of one client.
type scenario struct {
	*cluster
	random *rand.Rand
	ids    []string
	full   sync.Map // IDs of servers with a full disk, on which some writes still succeed
	writes int
	acked  map[string]string // by key; absent if a later write has an unknown outcome
}

// newScenario starts a cluster. The seed determines the faults, but not Raft's timeouts or which disk writes fail.
func newScenario(t *testing.T, seed uint64) *scenario {
	s := &scenario{random: rand.New(rand.NewPCG(seed, 0)), ids: []string{"a", "b", "c"}, acked: map[string]string{}}
	if seed%3 == 0 {
		s.ids = append(s.ids, "d", "e")
	}
	s.cluster = newCluster(t, onDisk(t.TempDir(), func(c *Config) {
		id := c.ID
		s.full.Delete(id) // so that the server can start
		c.Backend, c.TrailingLogs, c.SnapshotThreshold, c.SnapshotInterval = backends[seed%2], 1+seed%19, 30, 2*time.Second
		c.DiskFault = func(step string) error {
			if _, full := s.full.Load(id); step != "term" && full && rand.IntN(100) < 40 {
				return syscall.ENOSPC
			}
			return nil
		}
	}), s.ids...)
	s.autoRestart = true
	return s
}

// logf logs an event with the fake time.
func (s *scenario) logf(format string, args ...any) {
	s.t.Log(time.Now().Format("04:05.000"), fmt.Sprintf(format, args...))
}

// heal reconnects a server, frees its disk, and starts it if it is stopped.
func (s *scenario) heal(id string) {
	s.logf("%s is healed", id)
	s.isolate(id, false)
	s.full.Delete(id)
	s.start(id)
}

// onLeader calls do with the leader, or fails if there is none.
func (s *scenario) onLeader(do func(ctx context.Context, l *testServer) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	if l := s.server(s.leader()); l != nil && l.Node != nil {
		return do(ctx, l)
	}
	return state.ErrNoLeader
}

func (s *scenario) write() {
	s.writes++
	key, value := fmt.Sprint("key", s.writes%40), fmt.Sprint(s.writes)
	err := s.onLeader(func(ctx context.Context, l *testServer) error {
		_, err := l.Apply(ctx, &kv.Put{Key: key, Value: []byte(value)})
		return err
	})
	if err == nil {
		s.acked[key] = value
	} else if !errors.Is(err, state.ErrNoLeader) {
		delete(s.acked, key)
	}
}

// restore replaces the cluster's state with a one-key snapshot.
func (s *scenario) restore(_ context.Context, l *testServer) error {
	value := fmt.Sprint(s.writes)
	archive := buildArchive(s.t, raft.SnapshotMeta{Index: uint64(s.writes), Term: 1}, encodeState(s.t, &kv.Entry{Key: "restored", Value: []byte(value)}))
	_, err := l.service.Restore(s.t.Context(), acl.AllowAll(), archive)
	if clear(s.acked); err == nil {
		s.acked["restored"] = value
	}
	return err
}

func (s *scenario) addVoter(id string) error {
	return s.onLeader(func(ctx context.Context, l *testServer) error { return l.AddVoter(ctx, id, id+":8300") })
}

// randomEvent applies one random fault or repair.
func (s *scenario) randomEvent() {
	id, other := s.ids[s.random.IntN(len(s.ids))], s.ids[s.random.IntN(len(s.ids))]
	if s.random.IntN(3) == 0 {
		id = cmp.Or(s.leader(), id)
	}
	switch s.random.IntN(15) {
	case 0, 1, 2:
		s.heal(id)
	case 3, 4:
		s.logf("%s is killed", id)
		s.kill(id)
	case 5:
		s.logf("%s and %s are partitioned", id, other)
		s.net.partition(id, other, true)
	case 6:
		s.logf("%s is isolated", id)
		s.isolate(id, true)
	case 7:
		s.net.maxLatency.Store(s.random.Int64N(int64(1500 * time.Millisecond)))
		s.logf("messages take up to %s", time.Duration(s.net.maxLatency.Load()))
	case 8, 9:
		s.logf("the disk of %s is full", id)
		s.full.Store(id, true)
	case 10:
		s.logf("snapshot restore: %v", s.onLeader(s.restore))
	case 11:
		s.logf("%s is added as a voter: %v", id, s.addVoter(id))
	case 14:
		s.logf("snapshot restore on a leader that reaches only %s: %v", other, s.onLeader(func(ctx context.Context, l *testServer) error {
			s.isolate(l.ID, true)
			s.isolate(other, true)
			s.net.partition(l.ID, other, false)
			return s.restore(ctx, l)
		}))
	case 12, 13:
		s.logf("%s is removed: %v", id, s.onLeader(func(ctx context.Context, l *testServer) error { return l.Remove(ctx, id) }))
	}
}

// check heals all servers and verifies that they have all acknowledged writes.
func (s *scenario) check() {
	s.net.maxLatency.Store(0)
	for _, id := range s.ids {
		s.heal(id)
	}
	for _, id := range s.ids {
		s.await(id+" is a voter", func() bool { return s.addVoter(id) == nil })
	}
	time.Sleep(20 * time.Second)
	s.requireConverged()
	for key, want := range s.acked {
		if got := value(s.awaitLeader().Node, key); got != want {
			s.t.Errorf("%s is %s, want the acknowledged %s", key, got, want)
		}
	}
}

// After any sequence of faults, a healed cluster recovers and every server has all acknowledged writes.
func TestRandomFaultScenarios(t *testing.T) {
	for _, seed := range seeds(4) {
		fmt.Printf("scenario -seed=%d\n", seed) // a panic in Raft would hide the test log
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScenario(t, seed)
				for range 4 {
					for range 10 {
						for range 1 + s.random.IntN(3) {
							s.randomEvent()
						}
						for range s.random.IntN(40) {
							s.write()
						}
						time.Sleep(time.Duration(s.random.IntN(3000)) * time.Millisecond)
					}
					s.check()
				}
			})
		})
	}
}
