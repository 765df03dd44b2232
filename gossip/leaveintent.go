package gossip

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
	"github.com/tinylib/msgp/msgp"

	"lictor/internal/foundation/retry"
)

// A leaving agent sends its intent directly to the other members, in directRounds rounds within one gossip interval. directTargets
// limits the members in each round, so that no member gets more than about a thousand packets if a whole pool leaves at once.
const (
	directRounds  = 8
	directTargets = 128
)

// leaveSerf runs serf's Leave, which sends all copies of the leave intent and then announces the departure. Others route to this agent
// until the departure, and list it as failed if that overtakes the intent. The intent therefore goes to them directly first, so that
// its copies can be hastened. A pool with more members than direct packets needs the time of regular gossip.
//
// In a small WAN pool, one regular round sends all copies, so the departure can precede most direct packets. Under heavy packet
// loss, a member may then list this agent as failed until the intent arrives.
func (p *Pool) leaveSerf(in *instance) error {
	if in.serf.Memberlist().NumMembers() > directRounds*directTargets {
		return in.serf.Leave()
	}
	intent, err := nextLeaveIntent(in.serf, p.cfg.memberName())
	if err != nil {
		return err
	}
	return runBeside(in.ctx, in.serf.Leave, func(ctx context.Context) {
		p.sendOwnIntent(ctx, in.serf, intent)
		p.hastenIntents(ctx, in)
	})
}

// broadcastLeft broadcasts a leave intent for a member, and waits until all its copies are sent.
func (p *Pool) broadcastLeft(name string, prune bool) error {
	in := p.instance.Load()
	remove := in.serf.RemoveFailedNode
	if prune {
		remove = in.serf.RemoveFailedNodePrune
	}
	return runBeside(in.ctx, func() error { return remove(name) }, func(ctx context.Context) { p.hastenIntents(ctx, in) })
}

// runBeside returns the result of call, and runs helper meanwhile. It cancels helper and waits for it before it returns.
func runBeside(ctx context.Context, call func() error, helper func(context.Context)) error {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { helper(ctx) })
	return call()
}

func (p *Pool) hastenIntents(ctx context.Context, in *instance) {
	if queues := in.queues.Load(); queues != nil {
		p.broadcasts.Hasten(ctx, in.serf, *queues)
	}
}

// sendOwnIntent sends this agent's leave intent directly to the live members.
func (p *Pool) sendOwnIntent(ctx context.Context, s *serf.Serf, intent []byte) {
	for s.State() == serf.SerfAlive { // serf would refute the intent
		if retry.Sleep(ctx, time.Millisecond) != nil {
			return
		}
	}
	peers := slices.DeleteFunc(s.Members(), func(m serf.Member) bool { return m.Name == p.cfg.memberName() || m.Status != serf.StatusAlive })
	for range directRounds {
		rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
		for _, m := range peers[:min(len(peers), directTargets)] {
			if err := s.Memberlist().SendBestEffort(nodeOf(m), intent); err != nil {
				p.log.Debug("failed to send leave intent", "member", m.Name, "error", err)
			}
		}
		if retry.Sleep(ctx, p.cfg.Tuning.GossipInterval/directRounds) != nil {
			return
		}
	}
}

// withoutLeaving removes the Lamport times of the leaving members from serf's push/pull state. The receiver would take each for the
// time of a join, discard the leave intent when that arrives, and then list the member as failed.
// Consul agents do send those times, and a later push/pull corrects the failure that they cause.
func withoutLeaving(state []byte, members []serf.Member) []byte {
	const field = "StatusLTimes"
	leaving := slices.DeleteFunc(members, func(m serf.Member) bool { return m.Status != serf.StatusLeaving })
	if len(leaving) == 0 || len(state) == 0 {
		return state
	}
	kind, body := state[:1], state[1:]
	times := slices.Clone(msgp.Locate(field, body))
	for _, m := range leaving {
		times = msgp.Remove(m.Name, times)
	}
	return slices.Concat(kind, msgp.Replace(field, body, times))
}

// nextLeaveIntent encodes a leave intent for a member at the current Lamport time, as serf would.
func nextLeaveIntent(s *serf.Serf, name string) ([]byte, error) {
	clock, err := memberClock(s)
	if err != nil {
		return nil, err
	}
	intent := struct {
		LTime uint64
		Node  string
	}{clock, name}
	msg := bytes.NewBuffer([]byte{leaveIntentType})
	if err := codec.NewEncoder(msg, &codec.MsgpackHandle{}).Encode(intent); err != nil {
		return nil, fmt.Errorf("encode leave intent: %w", err)
	}
	return msg.Bytes(), nil
}

func nodeOf(m serf.Member) *memberlist.Node {
	return &memberlist.Node{Name: m.Name, Addr: m.Addr, Port: m.Port, PMax: m.ProtocolMax}
}
