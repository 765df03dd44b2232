package gossip

import (
	"context"
	"reflect"
	"sync"
	"unsafe"

	metrics "github.com/armon/go-metrics"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"

	"lictor/internal/foundation/retry"
)

const (
	// fullPacketSpace is the size of the largest alive message. A packet with less free space may have left broadcasts behind.
	fullPacketSpace = 750
	// backlogThreshold is the number of queued broadcasts above which they delay serf's messages for seconds.
	backlogThreshold = 8
	// During a backlog, each of serf's queues may send overflowBytes to each target of a round. Every message is a packet, and
	// counts as overflowOverhead bytes more, which limits them to five. Serf's largest message, a query, has 1,024 bytes.
	overflowBytes    = 1280
	overflowOverhead = 200
)

// retransmitMultFor returns the default LAN retransmit multiplier for a number of live members. memberlist multiplies it by the
// number's digits, so a broadcast is sent 12, 24, 24 and 16 times in pools of up to 9, 99, 999 and 9,999 members.
func retransmitMultFor(members int) int {
	switch {
	case members < 100:
		return lanRetransmitMult
	case members < 1000:
		return 8
	}
	return 4
}

// broadcastQueues are the queues of memberlist and serf, in the order in which they fill a packet. Neither library exports them.
type broadcastQueues struct {
	members, intents, queries, events *memberlist.TransmitLimitedQueue
}

// queuesOf reports false if a library upgrade has changed the unexported fields. Tests then fail.
func queuesOf(s *serf.Serf) (q broadcastQueues, ok bool) {
	find := func(owner any, name string) *memberlist.TransmitLimitedQueue {
		if queue := unexportedField[*memberlist.TransmitLimitedQueue](owner, name); queue != nil {
			return *queue
		}
		return nil
	}
	q = broadcastQueues{find(s.Memberlist(), "broadcasts"), find(s, "broadcasts"), find(s, "queryBroadcasts"), find(s, "eventBroadcasts")}
	for _, queue := range q.all() {
		if queue == nil || lockOf(queue) == nil {
			return q, false
		}
	}
	return q, true
}

func (q broadcastQueues) all() []*memberlist.TransmitLimitedQueue {
	return []*memberlist.TransmitLimitedQueue{q.members, q.intents, q.queries, q.events}
}

func (q broadcastQueues) backlogged() bool {
	return q.members.NumQueued() > backlogThreshold || q.intents.NumQueued() > backlogThreshold
}

func (q broadcastQueues) setRetransmitMult(mult int) {
	for _, queue := range q.all() {
		mu := lockOf(queue)
		mu.Lock()
		queue.RetransmitMult = mult
		mu.Unlock()
	}
}

func lockOf(q *memberlist.TransmitLimitedQueue) *sync.Mutex {
	return unexportedField[sync.Mutex](q, "mu")
}

// unexportedField returns a field of the struct that owner points to, or nil if it has no field with that name and type.
func unexportedField[T any](owner any, name string) *T {
	field := reflect.ValueOf(owner).Elem().FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return nil
	}
	return (*T)(unsafe.Pointer(field.UnsafeAddr()))
}

// checkBroadcasts wakes manageBroadcasts. It does not block.
func (p *Pool) checkBroadcasts() {
	select {
	case p.broadcastsChanged <- struct{}{}:
	default:
	}
}

// manageBroadcasts adapts the retransmit multiplier to the pool's size, and sends serf's messages in packets of their own while
// a backlog fills the regular ones. A join causes such a backlog, with one broadcast per member. It runs until ctx ends.
func (p *Pool) manageBroadcasts(ctx context.Context, s *serf.Serf, q broadcastQueues) {
	mult := p.cfg.Tuning.RetransmitMult
	for {
		select {
		case <-p.broadcastsChanged:
		case <-ctx.Done():
			return
		}
		if want := retransmitMultFor(p.counts().live); p.adaptRetransmits && want != mult {
			mult = want
			q.setRetransmitMult(mult)
		}
		if q.backlogged() {
			p.sendOverflow(s, q)
			p.checkBroadcasts()
		}
		if retry.Sleep(ctx, p.cfg.Tuning.GossipInterval) != nil {
			return
		}
	}
}

// sendOverflow runs one gossip round with serf's messages only. Each queue has its own limit, so that the intents of a mass
// join do not delay queries and user events.
func (p *Pool) sendOverflow(s *serf.Serf, q broadcastQueues) {
	for range p.cfg.Tuning.GossipNodes {
		m, ok := p.randomPeer()
		if !ok {
			return
		}
		to := &memberlist.Node{Name: m.Name, Addr: m.Addr, Port: m.Port, PMax: m.ProtocolMax}
		for _, queue := range []*memberlist.TransmitLimitedQueue{q.intents, q.queries, q.events} {
			for _, msg := range queue.GetBroadcasts(overflowOverhead, overflowBytes) {
				metrics.AddSampleWithLabels([]string{"serf", "msgs", "sent"}, float32(len(msg)), p.metricLabels())
				if err := s.Memberlist().SendBestEffort(to, msg); err != nil {
					p.log.Debug("failed to send broadcast", "member", m.Name, "error", err)
				}
			}
		}
	}
}
