package view

import (
	"context"
	"sync/atomic"
	"time"
)

// minStreamAge limits reconnects if a Source keeps sending fetches and streams to different servers.
const minStreamAge = 30 * time.Second

// A subscription is an open stream from one server.
type subscription struct {
	opened time.Time
	cancel context.CancelFunc // makes the mirror reconnect
	server atomic.Uint64      // Tag.Server of the last message; 0 before the first
	moving atomic.Bool
}

// moveTo schedules a reconnect if a fetch was answered by another server than the stream's, as happens when the preferred
// server returns after a restart. A server knows only its own tags, so each blocking query would need a resync or a full
// result for as long as the two differ.
func (s *subscription) moveTo(server uint64) {
	if current := s.server.Load(); current != 0 && current != server && !s.moving.Swap(true) {
		time.AfterFunc(minStreamAge-time.Since(s.opened), s.cancel)
	}
}
