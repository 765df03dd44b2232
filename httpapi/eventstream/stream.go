// Package eventstream sends the changes of row sets as server-sent events. docs/guides/watch.md describes the protocol.
//
// A stream has no event queue. It holds the version of each set that the client has and the latest one, and writes their
// difference, so its memory does not depend on how far the client is behind.
package eventstream

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"lictor/internal/view/rowset"
)

const heartbeatInterval = 10 * time.Second

// A Request describes a stream.
type Request struct {
	Selectors []Selector
	// Scope is everything besides the selector names that gives rows their meaning, such as the datacenter.
	Scope string
	// Token is the caller's secret. Retained rows are available only to the token that received them.
	Token       string
	LastEventID string
	// Status returns the HTTP status for the error that ends the stream.
	Status func(error) int
}

// A Stream is one client's subscription to its selectors.
type Stream struct {
	request Request
	feed    *feed
	trail   trail
	sent    position // what the client has once it has read everything written
	out     *writer
}

// Open subscribes to the selectors and waits for the first result of each. The stream ends with ctx, whose cause is sent
// to the client. The caller must call Close unless Open fails.
func Open(ctx context.Context, history *History, r Request) (*Stream, error) {
	f, err := openFeed(ctx, r.Selectors)
	if err != nil {
		return nil, err
	}
	return &Stream{request: r, feed: f, trail: newTrail(history, r.Token), sent: origin(r)}, nil
}

// Close ends the subscriptions and waits for their goroutines.
func (s *Stream) Close() { s.feed.close() }

// Filtered reports whether ACLs currently hide a row.
func (s *Stream) Filtered() bool {
	for _, v := range s.feed.latest() {
		if v.Filtered {
			return true
		}
	}
	return false
}

// Emptied reports whether ACLs currently hide all rows of a selector.
func (s *Stream) Emptied() bool {
	for _, v := range s.feed.latest() {
		if v.Filtered && v.Rows.Len() == 0 {
			return true
		}
	}
	return false
}

// Serve writes the response until the stream ends, and returns the reason.
func (s *Stream) Serve(w http.ResponseWriter) error {
	s.out = newWriter(s.feed.ctx, w)
	defer s.out.close()
	err := s.start()
	heartbeat := time.NewTicker(heartbeatInterval)
	defer heartbeat.Stop()
	for err == nil {
		if err = s.out.flush(); err != nil {
			break
		}
		select {
		case <-s.feed.changed:
			err = s.update()
		case <-heartbeat.C:
			s.trail.record(s.sent)
			err = s.out.event("heartbeat", s.sent.id, marker{s.sent.index()})
		case <-s.feed.ctx.Done():
			err = context.Cause(s.feed.ctx)
		}
	}
	if s.out.event("error", "", failure{s.request.Status(err), err.Error()}) == nil {
		s.out.flush() // the client may be gone
	}
	return err
}

// The data of events.
type (
	marker  struct{ Index uint64 }
	reset   struct{ Reason string }
	failure struct {
		Status int
		Error  string
	}
	rowEvent struct {
		Selector string
		Key      string
		Index    uint64
		Value    json.RawMessage `json:",omitempty"`
	}
)

// start sends a snapshot, or what changed since the client's last event, and then the end marker.
func (s *Stream) start() error {
	lastID := s.request.LastEventID
	base, resumed := s.trail.find(lastID)
	if resumed = resumed && base.scope == s.sent.scope; resumed {
		s.sent = base
	}
	next, _, err := s.sent.advance(s.feed.latest())
	if err != nil {
		return err
	}
	switch {
	case lastID == next.id:
		s.sent = next
	case lastID == partialID:
		err = s.out.event("reset", partialID, reset{"the connection ended in the middle of a snapshot or batch"})
	case lastID != "" && !resumed:
		err = s.out.event("reset", partialID, reset{"this agent does not retain the event ID for this token and these selectors"})
	}
	if err != nil {
		return err
	}
	if err := s.send(next, 0); err != nil {
		return err
	}
	return s.out.event("synced", next.id, marker{next.index()})
}

// update sends one batch of changes.
func (s *Stream) update() error {
	next, changes, err := s.sent.advance(s.feed.latest())
	if err != nil {
		return err
	}
	return s.send(next, changes)
}

// send writes the changes up to next. Event number last, counted from 1, gets the resumable ID. last is 0 if a marker
// follows. Only live changes cache their JSON: all streams need those at once, while a snapshot may be very large.
func (s *Stream) send(next position, last int) error {
	s.trail.record(next)
	count := 0
	for i, v := range next.versions {
		for change := range v.Rows.Diff(s.sent.versions[i].Rows) {
			if s.feed.ctx.Err() != nil { // a revoked token does not get the rest of a batch
				return context.Cause(s.feed.ctx)
			}
			id := partialID
			if count++; count == last {
				id = next.id
			}
			name, data, err := s.request.Selectors[i].event(v, change, last > 0)
			if err != nil {
				return err
			}
			if err := s.out.event(name, id, data); err != nil {
				return err
			}
		}
	}
	s.sent = next
	return nil
}

// event returns the event for a change that led to v.
func (s *Selector) event(v Version, change rowset.Change, cache bool) (name string, data rowEvent, err error) {
	data = rowEvent{Selector: s.Name, Key: change.Key(), Index: v.Index}
	if s.Key != nil {
		data.Key = s.Key(data.Key)
	}
	switch {
	case change.New == nil:
		return "delete", data, nil
	case s.Translate != nil:
		data.Value, err = json.Marshal(s.Translate(change.New.Value))
	default:
		data.Value, err = v.Rows.RowJSON(change.New, cache)
	}
	return "put", data, err
}
