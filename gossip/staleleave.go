package gossip

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/internal/foundation/retry"
)

// staleLeaveInterval is the time between checks for stale leave intents. A graceful leave normally takes less.
const staleLeaveInterval = 10 * time.Second

// repairStaleLeaves sends a leave intent to each member that is leaving in two consecutive checks. It runs until the context ends.
//
// It repairs the result of this race:
//
//  1. An agent misses the alive message of a member that has rejoined. It still lists the member as left, but records the Lamport
//     time of its join intent.
//  2. In a push/pull, the other side derives a leave intent with that time plus one, and marks the member as leaving.
//  3. Serf does not broadcast a derived intent, and later push/pulls pass its time on as that of a join.
//
// The member therefore never hears of the intent, and its next failure would count as a leave. A live member that receives an intent
// refutes it by broadcasting a newer join intent. That is serf's own behavior, so Consul agents refute too, but they run no such check.
func (p *Pool) repairStaleLeaves(ctx context.Context, s *serf.Serf) {
	var previous map[string]bool
	for {
		if retry.Sleep(ctx, staleLeaveInterval) != nil {
			return
		}
		if !p.table.TakeLeaveSeen() && len(previous) == 0 {
			continue
		}
		leaving := map[string]bool{}
		for _, m := range s.Members() {
			if m.Status != serf.StatusLeaving || m.Name == p.cfg.memberName() {
				continue
			}
			leaving[m.Name] = true
			if previous[m.Name] && ctx.Err() == nil {
				if err := sendLeaveIntent(s, m); err != nil {
					p.log.Debug("failed to ask leaving member to refute", "member", m.Name, "error", err)
				}
			}
		}
		previous = leaving
	}
}

// memberClock returns the Lamport time of the next join or leave intent.
func memberClock(s *serf.Serf) (uint64, error) {
	clock, err := strconv.ParseUint(s.Stats()["member_time"], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("read Lamport clock: %w", err)
	}
	return clock, nil
}

// sendLeaveIntent sends a member a leave intent for itself at the current Lamport time. It does not broadcast, because all
// agents would then record an unreachable member as left instead of failed, and never reconnect to it.
func sendLeaveIntent(s *serf.Serf, m serf.Member) error {
	intent, err := nextLeaveIntent(s, m.Name)
	if err != nil {
		return err
	}
	return s.Memberlist().SendReliable(nodeOf(m), intent)
}
