package fakenet

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"syscall"
	"time"
)

const (
	// window is the maximum number of in-flight and unread bytes per direction.
	window = 256 << 10
	// maxSegment makes a large write arrive in parts over a throttled link.
	maxSegment = 64 << 10
	// The retransmission timeout starts at minRTO and doubles up to maxRTO. The connection fails after stallTimeout.
	minRTO       = 200 * time.Millisecond
	maxRTO       = 2 * time.Minute
	stallTimeout = 15 * time.Minute
)

// segment is data in flight, or the end of the stream: io.EOF after a close, or the error that aborted it.
type segment struct {
	due  time.Time
	data []byte
	end  error
}

// stream is one direction of a connection. The network's mu guards it.
type stream struct {
	net      *Network
	src, dst *Conn
	timer    *time.Timer // calls deliver when the first segment is due or is retried
	inFlight []segment
	inbox    bytes.Buffer // received but unread
	end      error        // reported once inbox is empty
	held     int          // bytes in flight or unread
	stalled  time.Time    // when the first segment became undeliverable, or zero
	cut      bool         // the stall is due to a network fault, not a pause

	readable, writable *sync.Cond
}

func newStream(n *Network, src, dst *Conn) *stream {
	s := &stream{net: n, src: src, dst: dst, readable: sync.NewCond(&n.mu), writable: sync.NewCond(&n.mu)}
	s.timer = time.AfterFunc(time.Hour, s.deliver)
	s.timer.Stop()
	return s
}

// send queues a segment for delivery.
func (s *stream) send(seg segment) {
	now := time.Now()
	d, lost := s.net.sampleTransit(s.src.host.machine, s.dst.host.machine)
	for rto := minRTO; lost && rto < maxRTO; rto *= 2 {
		d += rto
		_, lost = s.net.sampleTransit(s.src.host.machine, s.dst.host.machine)
	}
	seg.due = now.Add(d)
	if n := len(s.inFlight); n > 0 && seg.due.Before(s.inFlight[n-1].due) {
		seg.due = s.inFlight[n-1].due
	}
	seg.due = seg.due.Add(transmissionTime(s.src.host.machine, s.dst.host.machine, len(seg.data)))
	s.held += len(seg.data)
	s.inFlight = append(s.inFlight, seg)
	if len(s.inFlight) == 1 {
		s.timer.Reset(seg.due.Sub(now))
	}
}

// deliver delivers the segments that are due. It is the timer's callback.
func (s *stream) deliver() {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	now := time.Now()
	for len(s.inFlight) > 0 {
		seg := s.inFlight[0]
		if wait := seg.due.Sub(now); wait > 0 {
			s.timer.Reset(wait)
			return
		}
		if !s.deliverable() {
			s.stall(now)
			return
		}
		s.stalled, s.cut = time.Time{}, false
		s.inFlight = s.inFlight[1:]
		s.receive(seg)
	}
	s.inFlight = nil
}

func (s *stream) deliverable() bool {
	return s.connected() && !s.src.host.machine.paused && !s.dst.host.machine.paused
}

// connected reports whether the network carries the stream, ignoring pauses.
func (s *stream) connected() bool {
	l := s.src.link
	return s.net.reaches(s.src.host.machine, s.dst.host.machine) && !portBlocked(l.near.host.machine, l.far.host.machine, l.far.local.Port())
}

// stall records that the first segment is undeliverable. If a network fault is the cause, it fails the connection after
// stallTimeout.
func (s *stream) stall(now time.Time) {
	if s.stalled.IsZero() {
		s.stalled = now
	}
	s.cut = s.cut || !s.connected()
	if !s.cut {
		return
	}
	left := stallTimeout - now.Sub(s.stalled)
	if left > 0 {
		s.timer.Reset(left)
		return
	}
	s.drop()
	s.src.fail(syscall.ETIMEDOUT)
}

// retry reschedules a stalled segment: immediately after a pause, or at the next retransmission after a network fault.
func (s *stream) retry(now time.Time) {
	if s.stalled.IsZero() || !s.deliverable() {
		return
	}
	if !s.cut {
		s.timer.Reset(0)
		return
	}
	at := s.stalled
	for rto := minRTO; !at.After(now); rto = min(2*rto, maxRTO) {
		at = at.Add(rto)
	}
	s.timer.Reset(at.Sub(now))
}

// drop discards the segments in flight.
func (s *stream) drop() {
	for _, seg := range s.inFlight {
		s.held -= len(seg.data)
	}
	s.inFlight, s.stalled, s.cut = nil, time.Time{}, false
	s.timer.Stop()
}

// receive hands a segment to the destination. Data for a closed or failed end resets the sender.
func (s *stream) receive(seg segment) {
	switch {
	case s.dst.closed || s.dst.failed != nil:
		s.held -= len(seg.data)
		if len(seg.data) > 0 {
			s.drop()
			s.src.fail(syscall.ECONNRESET)
		}
	case seg.end == nil:
		s.inbox.Write(seg.data)
	default:
		s.end = seg.end
		if !errors.Is(s.end, io.EOF) {
			s.dst.fail(s.end)
		}
	}
	s.readable.Broadcast()
}
