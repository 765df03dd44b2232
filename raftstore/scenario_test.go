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

// A story is what happens to a cluster by chance, and what its only client knows.
type story struct {
	*cluster
	random *rand.Rand
	ids    []string
	full   sync.Map // ids of servers whose disks are full; some of what they write still fits
	writes int
	acked  map[string]string // by key, unless a later write may have come through as well
}

// begin starts a cluster. Only what happens to it follows from the seed: Raft's time-outs, and what fits on a full disk, do not.
func begin(t *testing.T, seed uint64) *story {
	s := &story{random: rand.New(rand.NewPCG(seed, 0)), ids: []string{"a", "b", "c"}, acked: map[string]string{}}
	if seed%3 == 0 {
		s.ids = append(s.ids, "d", "e")
	}
	s.cluster = newCluster(t, onDisk(t.TempDir(), func(c *Config) {
		id := c.ID
		s.full.Delete(id) // else it might not start
		c.Backend, c.TrailingLogs, c.SnapshotThreshold, c.SnapshotInterval = backends[seed%2], 1+seed%19, 30, 2*time.Second
		c.DiskFault = func(string) error {
			if _, full := s.full.Load(id); full && rand.IntN(100) < 40 {
				return syscall.ENOSPC
			}
			return nil
		}
	}), s.ids...)
	s.revives = true
	return s
}

// tell adds a line to what is printed if the test fails.
func (s *story) tell(format string, args ...any) {
	s.t.Log(time.Now().Format("04:05.000"), fmt.Sprintf(format, args...))
}

// mend heals a server's lines, makes room on its disk, and starts it if it does not run.
func (s *story) mend(id string) {
	s.tell("%s is mended", id)
	s.isolate(id, false)
	s.full.Delete(id)
	s.start(id)
}

// ask asks something of the leader, if there is one.
func (s *story) ask(what func(ctx context.Context, l *testServer) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	if l := s.at(s.leader()); l != nil && l.Node != nil {
		return what(ctx, l)
	}
	return state.ErrNoLeader
}

func (s *story) write() {
	s.writes++
	key, value := fmt.Sprint("key", s.writes%40), fmt.Sprint(s.writes)
	err := s.ask(func(ctx context.Context, l *testServer) error {
		_, err := l.Apply(ctx, &kv.Put{Key: key, Value: []byte(value)})
		return err
	})
	if err == nil {
		s.acked[key] = value
	} else if !errors.Is(err, state.ErrNoLeader) {
		delete(s.acked, key)
	}
}

// restore replaces all that the cluster has.
func (s *story) restore(_ context.Context, l *testServer) error {
	value := fmt.Sprint(s.writes)
	archive := crafted(s.t, raft.SnapshotMeta{Index: uint64(s.writes), Term: 1}, stateOf(s.t, &kv.Entry{Key: "restored", Value: []byte(value)}))
	_, err := l.service.Restore(s.t.Context(), acl.AllowAll(), archive)
	if clear(s.acked); err == nil {
		s.acked["restored"] = value
	}
	return err
}

func (s *story) vote(id string) error {
	return s.ask(func(ctx context.Context, l *testServer) error { return l.AddVoter(ctx, id, id+":8300") })
}

// happen lets one thing happen.
func (s *story) happen() {
	id, other := s.ids[s.random.IntN(len(s.ids))], s.ids[s.random.IntN(len(s.ids))]
	if s.random.IntN(3) == 0 {
		id = cmp.Or(s.leader(), id)
	}
	switch s.random.IntN(15) {
	case 0, 1, 2:
		s.mend(id)
	case 3, 4:
		s.tell("%s is killed", id)
		s.kill(id)
	case 5:
		s.tell("%s and %s are cut off from one another", id, other)
		s.net.cut(id, other, true)
	case 6:
		s.tell("%s is cut off from all others", id)
		s.isolate(id, true)
	case 7:
		s.net.slow.Store(s.random.Int64N(int64(1500 * time.Millisecond)))
		s.tell("messages take up to %s", time.Duration(s.net.slow.Load()))
	case 8, 9:
		s.tell("the disk of %s is full", id)
		s.full.Store(id, true)
	case 10:
		s.tell("an archive is restored: %v", s.ask(s.restore))
	case 11:
		s.tell("%s gets a vote: %v", id, s.vote(id))
	case 14:
		s.tell("an archive is restored by a leader who has %s alone: %v", other, s.ask(func(ctx context.Context, l *testServer) error {
			s.isolate(l.ID, true)
			s.isolate(other, true)
			s.net.cut(l.ID, other, false)
			return s.restore(ctx, l)
		}))
	case 12, 13:
		s.tell("%s is removed: %v", id, s.ask(func(ctx context.Context, l *testServer) error { return l.Remove(ctx, id) }))
	}
}

// check mends all, and looks for what was acknowledged on all servers.
func (s *story) check() {
	s.net.slow.Store(0)
	for _, id := range s.ids {
		s.mend(id)
	}
	for _, id := range s.ids {
		s.await(id+" has a vote", func() bool { return s.vote(id) == nil })
	}
	time.Sleep(20 * time.Second)
	s.equal()
	for key, want := range s.acked {
		if got := value(s.elected().Node, key); got != want {
			s.t.Errorf("%s is %s, and %s was acknowledged", key, got, want)
		}
	}
}

// Whatever happens to the servers of a cluster, it works again when they are mended, and they all have what was acknowledged.
func TestStories(t *testing.T) {
	for _, seed := range seeds(4) {
		fmt.Printf("a story of -seed=%d\n", seed) // a panic of Raft's hides what tests have logged
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := begin(t, seed)
				for range 4 {
					for range 10 {
						for range 1 + s.random.IntN(3) {
							s.happen()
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
