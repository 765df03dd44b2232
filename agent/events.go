package agent

import (
	"lictor/agent/remoteexec"
	"lictor/agent/server"
	"lictor/gossip"
	"lictor/gossip/userevent"
)

// eventDispatcher dispatches the user events received over gossip.
type eventDispatcher struct {
	*lifecycle
	events *userevent.Inbox
	remote *remoteexec.Runner // nil if remote exec is disabled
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
	d := &eventDispatcher{lifecycle: &a.lifecycle, events: a.events, remote: a.remote}
	a.tasks.Go(func() { d.run(a.pools.lan.UserEvents()) })
	return nil
}

// run handles user events until the pool stops.
func (d *eventDispatcher) run(events <-chan gossip.UserEvent) {
	for e := range events {
		if e.Name == server.LeaderEvent {
			d.Log.Info("New leader elected", "payload", string(e.Payload)) // Consul's text, which scripts wait for
			continue
		}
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
