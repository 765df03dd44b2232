package userevent

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
)

// relayDelay is how long a Relay waits for another server's copy of an event. After a restart or partition, gossip replays an
// event together with its copy.
const relayDelay = 200 * time.Millisecond

// A Relay rebroadcasts the events of Lictor 0.1.0 servers in Consul's format. Consul agents do not drop duplicates, so only one
// server may call Forward. A Relay is safe for concurrent use.
type Relay struct {
	Broadcast func(name string, payload []byte) error

	mu   sync.Mutex // guards sent
	sent []string   // IDs of the latest events in Consul's format
}

// Observe takes every received gossip event. It returns the event if Consul agents cannot read it, and otherwise nil.
func (r *Relay) Observe(name string, payload []byte) *Event {
	e, err := decodeGossip(name, payload)
	if e == nil || err != nil {
		return nil
	}
	if strings.HasPrefix(name, prefix) {
		r.markSent(e.ID)
		return nil
	}
	return e
}

// Forward waits for relayDelay and then broadcasts e in Consul's format, unless that has been done already or ctx ends.
func (r *Relay) Forward(ctx context.Context, e *Event) error {
	if err := retry.Sleep(ctx, relayDelay); err != nil || !r.markSent(e.ID) {
		return err
	}
	return (&Service{Broadcast: r.Broadcast}).broadcast(e)
}

// markSent reports whether id is new.
func (r *Relay) markSent(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(r.sent, id) {
		return false
	}
	r.sent = append(r.sent[max(0, len(r.sent)-InboxSize):], id)
	return true
}
