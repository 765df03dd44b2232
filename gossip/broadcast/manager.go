package broadcast

import (
	"context"
	"log/slog"
	"time"

	metrics "github.com/armon/go-metrics"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"

	"lictor/gossip/membertable"
	"lictor/internal/foundation/retry"
)

// SmallPoolRetransmitMult is three times memberlist's default. With the default, a member of a small pool with 30% packet loss is
// sometimes declared dead because every copy of its refutation is lost. See ../DESIGN.md.
const SmallPoolRetransmitMult = 12

const (
	// backlogThreshold is the number of queued broadcasts above which they delay serf's messages for seconds.
	backlogThreshold = 8
	// During a backlog, each of serf's queues may send overflowBytes to each target of a round. Every message is a packet, and
	// counts as overflowOverhead bytes more, which limits them to five. Serf's largest message, a query, has 1,024 bytes.
	overflowBytes    = 1280
	overflowOverhead = 200

	// hastenedRounds is the number of extra gossip rounds in each gossip interval during Hasten.
	hastenedRounds = 8
)

// RetransmitMultFor returns the default LAN retransmit multiplier for a number of live members. memberlist multiplies it by the
// number's digits, so a broadcast is sent 12, 24, 24 and 16 times in pools of up to 9, 99, 999 and 9,999 members.
func RetransmitMultFor(members int) int {
	switch {
	case members < 100:
		return SmallPoolRetransmitMult
	case members < 1000:
		return 8
	}
	return 4
}

// Config configures a Manager.
type Config struct {
	// Self is this agent's member name.
	Self    string
	Members *membertable.Table

	// These are the values with which memberlist is configured.
	GossipNodes    int
	GossipInterval time.Duration
	RetransmitMult int
	// AdaptRetransmits makes the retransmit multiplier follow the pool's size.
	AdaptRetransmits bool

	MetricLabels []metrics.Label
	Logger       *slog.Logger
}

// A Manager tunes and drains the queues of one pool.
type Manager struct {
	cfg  Config
	wake chan struct{}
}

// NewManager returns a manager that does nothing until Run.
func NewManager(cfg Config) *Manager {
	return &Manager{cfg: cfg, wake: make(chan struct{}, 1)}
}

// Wake makes Run check the pool's size and the queues. It does not block.
func (m *Manager) Wake() { retry.Wake(m.wake) }

// Run adapts the retransmit multiplier to the pool's size, and sends serf's messages in packets of their own while
// a backlog fills the regular ones. A join causes such a backlog, with one broadcast per member. It runs until ctx ends.
func (m *Manager) Run(ctx context.Context, s *serf.Serf, q Queues) {
	mult := m.cfg.RetransmitMult
	for {
		select {
		case <-m.wake:
		case <-ctx.Done():
			return
		}
		if want := RetransmitMultFor(m.cfg.Members.Counts().Live); m.cfg.AdaptRetransmits && want != mult {
			mult = want
			q.SetRetransmitMult(mult)
		}
		if q.backlogged() {
			m.sendRound(s, q, q.Intents, q.Queries, q.Events)
			m.Wake()
		}
		if retry.Sleep(ctx, m.cfg.GossipInterval) != nil {
			return
		}
	}
}

// Hasten runs extra gossip rounds with serf's intents, until ctx ends. A leave or force-leave waits for the last copy of its intent,
// which the regular rounds alone send after up to eight gossip intervals.
func (m *Manager) Hasten(ctx context.Context, s *serf.Serf, q Queues) {
	for retry.Sleep(ctx, m.cfg.GossipInterval/hastenedRounds) == nil {
		m.sendRound(s, q, q.Intents)
	}
}

// sendRound runs one gossip round with the messages of some of serf's queues only. Each queue has its own limit, so that the
// intents of a mass join do not delay queries and user events.
func (m *Manager) sendRound(s *serf.Serf, q Queues, from ...*memberlist.TransmitLimitedQueue) {
	peers := m.cfg.Members.SamplePeers(m.cfg.Self, m.cfg.GossipNodes) // distinct, so that one that is down cannot use up all copies
	if len(peers) == 0 {
		return
	}
	for i := range m.cfg.GossipNodes {
		peer := peers[i%len(peers)]
		to := &memberlist.Node{Name: peer.Name, Addr: peer.Addr, Port: peer.Port, PMax: peer.ProtocolMax}
		for _, queue := range from {
			msgs := queue.GetBroadcasts(overflowOverhead, overflowBytes)
			q.AdvanceIDs()
			for _, msg := range msgs {
				metrics.AddSampleWithLabels([]string{"serf", "msgs", "sent"}, float32(len(msg)), m.cfg.MetricLabels)
				if err := s.Memberlist().SendBestEffort(to, msg); err != nil {
					m.cfg.Logger.Debug("failed to send broadcast", "member", peer.Name, "error", err)
				}
			}
		}
	}
}
