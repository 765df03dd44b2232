package gossip

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/test/kit/gossipmsg"
)

// A member that still lists a rejoined node as left passes that on in a push/pull. The receiver must not show the node as
// leaving permanently, nor take its next failure for a leave.
func TestStaleLeaveIsRefuted(t *testing.T) {
	leave := func(s *sim, _ string) {
		if err := s.pools[2].Leave(context.Background()); err != nil {
			s.t.Fatal(err)
		}
		s.kill(3)
	}
	forceLeave := func(s *sim, name string) {
		s.kill(3)
		s.until(5*time.Minute, "the node has failed", all(s.pools, func(p *Pool) bool { return statusOf(p, name) == StatusFailed }))
		if err := s.pools[0].ForceLeave(context.Background(), name, false); err != nil {
			s.t.Fatal(err)
		}
	}
	for kind, configure := range map[Kind]func(*Config){LAN: server(""), WAN: wanServer("dc1", "")} {
		for _, c := range []struct {
			name   string
			remove func(s *sim, name string)
			id     string
		}{
			{"leave", leave, "id-3"},
			{"force-leave", forceLeave, "id-3"},
			{"new node ID", forceLeave, "id-new"},
		} {
			t.Run(kind.String()+"/"+c.name, func(t *testing.T) {
				simulate(t, func(s *sim) {
					stale, observer, node := s.start(1, configure), s.start(2, configure), s.start(3, configure)
					name := node.cfg.memberName()
					everywhere := func(want Status) func() bool {
						return all([]*Pool{stale, observer}, func(p *Pool) bool { return statusOf(p, name) == want })
					}
					s.join(observer, 1)
					s.join(node, 1)
					s.until(5*time.Minute, "the pool has formed", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))
					c.remove(s, name)
					s.until(5*time.Minute, "the node has left", everywhere(StatusLeft))

					// No time passes until the stale push/pull, so no gossip reaches the stale member.
					s.net.Latency(0)
					node = s.start(3, func(cfg *Config) {
						configure(cfg)
						cfg.Tags.ID = c.id
					})
					for range 2 { // the second join delivers the node's new incarnation
						s.join(node, 2)
						synctest.Wait()
					}
					deliverJoinIntent(t, node, stale)
					s.join(stale, 2)
					synctest.Wait()
					if got := statusOf(observer, name); got != StatusLeaving {
						t.Fatalf("status after the stale push/pull = %v, want leaving", got)
					}

					s.until(5*time.Minute, "the node is alive", everywhere(StatusAlive))
					s.kill(3)
					s.until(5*time.Minute, "the node has failed", everywhere(StatusFailed))
				})
			})
		}
	}
}

// deliverJoinIntent delivers a node's latest join intent without its alive message, which gossip carries separately.
func deliverJoinIntent(t *testing.T, from, to *Pool) {
	t.Helper()
	const joinIntentType = 1
	clock, err := strconv.ParseUint(from.Stats()["member_time"], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	intent := gossipmsg.Encode(joinIntentType, map[string]any{"LTime": clock - 1, "Node": from.cfg.memberName()})
	to.instance.Load().conf.MemberlistConfig.Delegate.NotifyMsg(intent)
}
