package userevent

import (
	"fmt"
	"sync"
)

// InboxSize is the number of recent events that an agent retains.
const InboxSize = 256

// An Inbox holds the most recent events whose filters match this agent. It is safe for concurrent use.
type Inbox struct {
	target Target

	mu      sync.Mutex // guards the fields below
	events  []*Event   // oldest first
	ids     map[string]bool
	changed chan struct{} // closed and replaced when an event is added
}

// NewInbox returns an empty Inbox for t.
func NewInbox(t Target) *Inbox {
	return &Inbox{target: t, ids: map[string]bool{}, changed: make(chan struct{})}
}

// Receive decodes a gossip event and stores and returns it if it is new and matches the target. It returns nil for duplicates,
// filtered events and names without a user event prefix, and an error for a malformed event.
func (b *Inbox) Receive(name string, payload []byte, ltime uint64) (*Event, error) {
	e, err := decodeGossip(name, payload)
	if err != nil {
		return nil, fmt.Errorf("decode event %q: %w", name, err)
	}
	if e == nil {
		return nil, nil
	}
	if _, err := parseID(e.ID); err != nil {
		return nil, fmt.Errorf("event %q: %w", name, err)
	}
	f, err := e.filters()
	if err != nil {
		return nil, fmt.Errorf("event %q: %w", name, err)
	}
	if len(e.Payload) == 0 {
		e.Payload = nil
	}
	e.LTime = ltime
	if !f.match(b.target) || !b.add(e) {
		return nil, nil
	}
	return e, nil
}

// add stores e, evicting the oldest event if the inbox is full. It reports false for a duplicate.
func (b *Inbox) add(e *Event) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ids[e.ID] {
		return false
	}
	if len(b.events) == InboxSize {
		delete(b.ids, b.events[0].ID)
		b.events = append(b.events[:0:0], b.events[1:]...)
	}
	b.ids[e.ID] = true
	b.events = append(b.events, e)
	close(b.changed)
	b.changed = make(chan struct{})
	return true
}

// Events returns the events, oldest first, and a channel that is closed when the next one arrives. The caller must not modify the
// events.
func (b *Inbox) Events() ([]*Event, <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.events[:len(b.events):len(b.events)], b.changed
}
