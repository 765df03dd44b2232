package gossip

import (
	"bytes"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/serf/serf"
)

// Serf sleeps with its member lock held when it prunes a live member. That stops fake time, so a failing test may hang.

// nextPrune encodes the intent that the first pool would broadcast now to prune a member.
func (s *sim) nextPrune(name string) []byte {
	s.t.Helper()
	clock, err := memberClock(s.pools[0].instance.Load().serf)
	if err != nil {
		s.t.Fatal(err)
	}
	msg := bytes.NewBuffer([]byte{leaveIntentType})
	intent := map[string]any{"LTime": clock, "Node": name, "Prune": true}
	if err := codec.NewEncoder(msg, &codec.MsgpackHandle{}).Encode(intent); err != nil {
		s.t.Fatal(err)
	}
	return msg.Bytes()
}

// deliver passes a message to a pool as memberlist does, which then reuses its buffer.
func (s *sim) deliver(p *Pool, msg []byte) {
	s.t.Helper()
	start := time.Now()
	buffer := bytes.Clone(msg)
	p.instance.Load().conf.MemberlistConfig.Delegate.NotifyMsg(buffer)
	clear(buffer)
	if took := time.Since(start); took > 0 {
		s.t.Errorf("the message blocked gossip for %s", took)
	}
}

// inBothPools runs a test in a LAN pool and a WAN pool of three, and names their second member.
func inBothPools(t *testing.T, test func(s *sim, name string, configure func(*Config))) {
	for name, configure := range map[string]func(*Config){"node2": nil, "node2.dc1": wanServer("dc1", "")} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *sim) {
				s.formPool(3, configure)
				test(s, name, configure)
			})
		})
	}
}

func TestPruneThatOvertakesTheFailureTakesEffect(t *testing.T) {
	inBothPools(t, func(s *sim, name string, _ func(*Config)) {
		s.kill(2)
		s.deliver(s.pools[0], s.nextPrune(name))
		s.expectSettled(name, StatusNone)
	})
}

// Nobody is left to report the failures, so the first pool learns of each by its own probe, as after lost gossip.
func TestPruneWaitsForTheAgentsOwnProbes(t *testing.T) {
	const size = 16
	for suffix, configure := range map[string]func(*Config){"": nil, ".dc1": wanServer("dc1", "")} {
		t.Run("node"+suffix, func(t *testing.T) {
			simulate(t, func(s *sim) {
				s.formPool(size, configure)
				for i := 2; i <= size; i++ {
					s.kill(i)
				}
				for i := 2; i <= size; i++ {
					s.deliver(s.pools[0], s.nextPrune("node"+strconv.Itoa(i)+suffix))
				}
				s.until(time.Hour, "the dead members are pruned", func() bool { return len(s.pools[0].Members()) == 1 })
			})
		})
	}
}

// Serf's automatic rejoin sends no join intent, so no Lamport time shows that the prune is outdated.
func TestLateCopyOfAPruneKeepsTheRestartedMember(t *testing.T) {
	inBothPools(t, func(s *sim, name string, configure func(*Config)) {
		first := s.pools[0]
		s.kill(2)
		s.until(5*time.Minute, "the node has failed", all(s.pools, func(p *Pool) bool { return statusOf(p, name) == StatusFailed }))
		prune := s.nextPrune(name)
		restarted := s.start(2, configure).instance.Load().serf
		if _, err := restarted.Memberlist().Join([]string{simAddr(1).String()}); err != nil {
			s.t.Fatal(err)
		}
		s.until(time.Minute, "the node is alive", func() bool { return statusOf(first, name) == StatusAlive })
		s.deliver(first, prune)
		s.expectSettled(name, StatusAlive)
	})
}

func TestRefutedPruneDoesNotApplyToALaterFailure(t *testing.T) {
	inBothPools(t, func(s *sim, name string, _ func(*Config)) {
		prune := s.nextPrune(name)
		s.deliver(s.pools[1], prune)
		time.Sleep(10 * time.Second)
		s.kill(2)
		s.deliver(s.pools[0], prune)
		s.expectSettled(name, StatusFailed)
	})
}

func TestOlderPruneDoesNotReplaceANewerOne(t *testing.T) {
	inBothPools(t, func(s *sim, name string, _ func(*Config)) {
		refuted := s.nextPrune(name)
		s.deliver(s.pools[1], refuted)
		time.Sleep(10 * time.Second)
		s.kill(2)
		s.deliver(s.pools[0], s.nextPrune(name))
		s.deliver(s.pools[0], refuted)
		s.expectSettled(name, StatusNone)
	})
}

func TestLaterForceLeaveDoesNotCancelAPrune(t *testing.T) {
	inBothPools(t, func(s *sim, name string, _ func(*Config)) {
		s.kill(2)
		s.deliver(s.pools[0], s.nextPrune(name))
		if err := s.pools[1].ForceLeave(s.t.Context(), name, false); err != nil {
			s.t.Fatal(err)
		}
		s.expectSettled(name, StatusNone)
	})
}

func TestSimultaneousPrunesTakeEffect(t *testing.T) {
	inBothPools(t, func(s *sim, name string, _ func(*Config)) {
		s.kill(2)
		other := s.nextPrune(name)
		s.operatorForceLeave(name, true)
		s.deliver(s.pools[0], other)
		s.expectSettled(name, StatusNone)
	})
}

func TestPruneDoesNotDelayTheMembersOwnLeave(t *testing.T) {
	simulate(t, func(s *sim) {
		s.formPool(3, nil)
		leaving := s.pools[0]
		left := make(chan error)
		go func() { left <- leaving.Leave(s.t.Context()) }()
		time.Sleep(time.Millisecond)
		if state := leaving.instance.Load().serf.State(); state != serf.SerfLeaving {
			s.t.Fatalf("serf is %s", state)
		}
		s.deliver(leaving, s.nextPrune("node1"))
		if err := <-left; err != nil {
			s.t.Fatal(err)
		}
	})
}

func TestPruneBeyondTheLimitIsDropped(t *testing.T) {
	simulate(t, func(s *sim) {
		s.formPool(3, nil)
		for i := range maxPendingLeaves {
			s.pools[0].pendingLeaves.add(strconv.Itoa(i), &pendingLeave{expires: time.Now().Add(time.Minute)})
		}
		s.deliver(s.pools[0], s.nextPrune("node2"))
		s.expectSettled("node2", StatusAlive)
	})
}
