package gossip

import (
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/hashicorp/memberlist"
	"github.com/tinylib/msgp/msgp"

	"lictor/gossip/broadcast"
	"lictor/gossip/validate"
)

// Message types of serf's protocol.
const (
	leaveIntentType = 0
	joinIntentType  = 1
)

// fullPacketSpace is the size of the largest alive message. A packet with less free space may have left broadcasts behind.
const fullPacketSpace = 750

// hookedTransport calls hook when memberlist asks for the advertise address. The first call comes inside serf.Create, after serf
// has installed its delegate and event channel and before any goroutine uses them. Only then can they be wrapped without a race.
type hookedTransport struct {
	*netTransport
	hook func()
	// created is closed when serf.Create returns. Memberlist listens earlier, but serf would crash on a query until then.
	created <-chan struct{}
}

// PacketCh implements memberlist.Transport. It blocks memberlist's listener until serf is created.
func (t hookedTransport) PacketCh() <-chan *memberlist.Packet {
	<-t.created
	return t.netTransport.PacketCh()
}

// StreamCh implements memberlist.Transport, and blocks like PacketCh.
func (t hookedTransport) StreamCh() <-chan net.Conn {
	<-t.created
	return t.netTransport.StreamCh()
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t hookedTransport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	t.hook()
	return t.netTransport.FinalAdvertiseAddr(ip, port)
}

// serfDelegate wraps serf's memberlist delegate to observe what serf sends no event for: intents and full packets.
type serfDelegate struct {
	memberlist.Delegate
	pool   *Pool
	queues *atomic.Pointer[broadcast.Queues] // set once serf runs
	clock  *eventClock
}

// NotifyMsg implements memberlist.Delegate.
func (d serfDelegate) NotifyMsg(msg []byte) {
	if len(msg) > 0 && msg[0] == duplicateNoticeType {
		text, _, _ := msgp.ReadStringBytes(msg[1:]) // "" on error
		if addr, err := netip.ParseAddrPort(text); err == nil {
			d.pool.admission.suspectDuplicate(addr)
		}
		return
	}
	if len(msg) == 0 || (msg[0] != leaveIntentType && msg[0] != joinIntentType) {
		d.Delegate.NotifyMsg(msg)
		return
	}
	var intent struct {
		LTime uint64
		Node  string
		Prune bool
	}
	if validate.Decode(msg[1:], &intent) != nil {
		d.Delegate.NotifyMsg(msg)
		return
	}
	if intent.Prune && msg[0] == leaveIntentType && d.pool.postponePrune(intent.Node, intent.LTime, msg) {
		return
	}
	d.Delegate.NotifyMsg(msg)
	d.pool.table.NoteIntent(intent.Node, msg[0] == leaveIntentType)
	if msg[0] == joinIntentType {
		d.pool.pendingLeaves.drop(intent.Node, intent.LTime)
	}
}

// LocalState implements memberlist.Delegate.
func (d serfDelegate) LocalState(join bool) []byte {
	state := d.Delegate.LocalState(join)
	s, err := d.pool.running()
	if err != nil {
		return state
	}
	return withoutLeaving(state, s.Members())
}

// MergeRemoteState implements memberlist.Delegate.
func (d serfDelegate) MergeRemoteState(state []byte, join bool) {
	if join && len(d.pool.joining) > 0 { // only an outbound join skips events
		d.clock.mergeJoin(d.pool.cfg.memberName(), state, d.Delegate.MergeRemoteState)
	} else {
		d.Delegate.MergeRemoteState(state, join)
	}
	d.pool.table.NotePushPull()
}

// GetBroadcasts implements memberlist.Delegate. limit is the space that memberlist's own broadcasts leave in a packet.
func (d serfDelegate) GetBroadcasts(overhead, limit int) [][]byte {
	msgs := d.Delegate.GetBroadcasts(overhead, limit)
	if queues := d.queues.Load(); queues != nil && len(msgs) > 0 {
		queues.AdvanceIDs()
	}
	for _, msg := range msgs {
		limit -= overhead + len(msg)
	}
	if limit < fullPacketSpace {
		d.pool.broadcasts.Wake()
	}
	return msgs
}
