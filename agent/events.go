package agent

import (
	"bytes"

	"lictor/agent/remoteexec"
	"lictor/agent/server"
	"lictor/gossip"
	"lictor/gossip/userevent"
)

// eventDispatcher dispatches the user events received over gossip.
type eventDispatcher struct {
	*lifecycle
	isServer bool
	events   *userevent.Inbox
	remote   *remoteexec.Runner // nil if remote exec is disabled
	lan      *gossip.Pool
	relay    userevent.Relay
	leader   gossip.UserEvent // the last leader announcement that was logged
}

// startEvents starts receiving user events.
func (a *Agent) startEvents() error {
	a.events = userevent.NewInbox(userevent.Target{Node: a.Cfg.Node.Name, Services: func(yield func(string, []string) bool) {
		for _, row := range a.local.Services() {
			if !yield(row.Service, row.Tags) {
				return
			}
		}
	}})
	d := &eventDispatcher{lifecycle: &a.lifecycle, isServer: a.Cfg.Server.Server, events: a.events, remote: a.remote,
		lan: a.pools.lan, relay: userevent.Relay{Broadcast: a.pools.lan.UserEvent}}
	a.tasks.Go(func() { d.run(a.pools.lan.UserEvents()) })
	return nil
}

// run handles user events until the pool stops.
func (d *eventDispatcher) run(events <-chan gossip.UserEvent) {
	for e := range events {
		if e.Name == server.LeaderEvent || e.Name == server.LegacyLeaderEvent {
			d.logLeader(e)
			continue
		}
		d.relayToConsul(e)
		got, err := d.events.Receive(e.Name, e.Payload, e.LTime)
		switch {
		case err != nil:
			d.Log.Warn("failed to decode user event", "error", err)
		case got != nil && got.Name == userevent.Exec:
			d.handleExecEvent(got)
		case got != nil:
			d.Log.Debug("received user event", "event", got.Name, "id", got.ID)
		}
	}
}

// logLeader logs an announcement once, although it may arrive under both names.
func (d *eventDispatcher) logLeader(e gossip.UserEvent) {
	if e.Name != d.leader.Name && bytes.Equal(e.Payload, d.leader.Payload) {
		d.leader = gossip.UserEvent{}
		return
	}
	d.leader = e
	d.Log.Info("New leader elected", "payload", string(e.Payload)) // Consul's text, which scripts wait for
}

// relayToConsul passes an event from a Lictor 0.1.0 server on to Consul agents.
func (d *eventDispatcher) relayToConsul(e gossip.UserEvent) {
	if !d.isServer {
		return
	}
	if legacy := d.relay.Observe(e.Name, e.Payload); legacy != nil && d.lan.IsEventRelay() {
		d.tasks.Go(func() {
			if err := d.relay.Forward(d.ctx, legacy); err != nil && d.ctx.Err() == nil {
				d.Log.Warn("failed to relay user event to Consul agents", "event", legacy.Name, "error", err)
			}
		})
	}
}
