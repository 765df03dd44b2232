package gossip

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/serf/serf"

	"lictor/gossip/broadcast"
	"lictor/internal/foundation/ctxmutex"
)

// An instance is one run of serf, with its sockets and goroutines. Serf cannot join after a leave, so a pool then needs a new one.
type instance struct {
	serf      *serf.Serf
	conf      *serf.Config
	transport *netTransport
	queues    atomic.Pointer[broadcast.Queues]
	ctx       context.Context
	cancel    context.CancelFunc // ends tasks
	tasks     sync.WaitGroup

	hasPrevious bool           // there are members to rejoin
	rejoining   ctxmutex.Mutex // held during Rejoin; guards announced
	announced   bool
	rejoinErr   atomic.Pointer[error] // see Pool.RejoinError

	joinedDuringLeave atomic.Bool // serf has then broadcast a join intent that is newer than the leave intent
}

// startInstance binds the port and starts serf and the member table. The caller holds mu.
func (p *Pool) startInstance(rejoin bool) error {
	transport, err := p.openTransport()
	if err != nil {
		return err
	}
	in := &instance{transport: transport, conf: p.serfConfig(transport), hasPrevious: rejoin}
	if p.cfg.ClusterID != nil { // before serf rejoins its previous members, which may be in another cluster by now
		tags := p.cfg.Tags
		tags.ClusterID = p.cfg.ClusterID()
		p.admission.setTags(tags)
		in.conf.Tags = tags.Encode()
	}
	if err := in.createSerf(p); err != nil {
		return errors.Join(err, transport.Shutdown())
	}
	local := in.serf.LocalMember()
	p.addr = netip.AddrPortFrom(addrOf(local.Addr), local.Port)
	p.admission.observe(Event{Type: MemberJoin, Member: memberOf(local)})
	p.instance.Store(in)
	in.startTasks(p)
	return nil
}

func (in *instance) createSerf(p *Pool) (err error) {
	if err := p.checkOwnAddress(in.transport); err != nil {
		return err
	}
	if check := in.transport.joinCheck; check != nil {
		if err := check.checkRejoin(); err != nil {
			return err
		}
	}
	// The member table gets serf's events first, because serf's snapshot writer drops events that it cannot forward at once.
	events := make(chan serf.Event, serfBacklog)
	var serfHandlers chan<- serf.Event
	clock := &eventClock{events: make(chan serf.Event), done: make(chan struct{})}
	created := make(chan struct{})
	defer close(created)
	in.conf.MemberlistConfig.Transport = hookedTransport{in.transport, sync.OnceFunc(func() {
		serfHandlers = in.conf.EventCh
		in.conf.EventCh = events
		in.conf.MemberlistConfig.Delegate = serfDelegate{in.conf.MemberlistConfig.Delegate, p, &in.queues, clock}
	}), created}
	if in.serf, err = serf.Create(in.conf); err != nil {
		return err
	}
	in.tasks.Go(func() { clock.run(serfHandlers, in.serf.ShutdownCh()) })
	p.table.Start(in.serf, events, clock.events, p.serfEvents)
	clock.restored.Store(in.serf.Stats()["event_time"] != "1")
	return nil
}

func (in *instance) startTasks(p *Pool) {
	ctx, cancel := context.WithCancel(context.Background())
	in.ctx, in.cancel = ctx, cancel
	if queues, ok := broadcast.QueuesOf(in.serf); ok {
		in.queues.Store(&queues)
		broadcast.AddSentinel(queues.Members, in.conf.MemberlistConfig.UDPBufferSize)
		in.tasks.Go(func() { p.broadcasts.Run(ctx, in.serf, queues) })
	}
	in.tasks.Go(func() { p.announceAddress(ctx, in.serf) })
	in.tasks.Go(func() { p.repairStaleLeaves(ctx, in.serf) })
	in.tasks.Go(func() { p.runPendingLeaves(in) })
	if p.cfg.Kind == LAN {
		in.tasks.Go(func() { p.watchDuplicates(in) })
	}
	if p.cfg.Gateways != nil {
		in.tasks.Go(func() { p.watchGateways(in) })
	}
	if p.rejoinList.path != "" {
		in.tasks.Go(func() {
			p.rejoinList.run(ctx, in.serf.Members, func(err error) { p.log.Error("failed to persist rejoin list", "error", err) })
		})
	}
}

// stop closes the sockets and waits for the tasks and Rejoin. It may be called repeatedly.
func (in *instance) stop() error {
	in.cancel()
	err := in.serf.Shutdown()
	in.tasks.Wait()
	if in.rejoining.Lock(context.Background()) == nil {
		in.rejoining.Unlock()
	}
	return err
}

// checkOwnAddress rejects an advertise address outside AllowedCIDRs, on which serf would crash.
func (p *Pool) checkOwnAddress(t *netTransport) error {
	ip, _, err := t.FinalAdvertiseAddr(p.cfg.AdvertiseAddr, p.cfg.AdvertisePort)
	if err != nil || len(p.cfg.AllowedCIDRs) == 0 {
		return err
	}
	own := addrOf(ip)
	for _, allowed := range p.cfg.AllowedCIDRs {
		if allowed.Contains(own) {
			return nil
		}
	}
	return fmt.Errorf("this agent's address %s is outside the allowed networks %v", own, p.cfg.AllowedCIDRs)
}
