package clusterreg

import (
	"time"

	"lictor/catalog"
)

// A dispute starts when a duplicate is refused an ID. The duplicate may send heartbeats anyway, and these name only the check.
// Each heartbeat is attributed by the first rule that applies:
//
//  1. It comes from the address of one instance, or has the token of one instance, and the other's requests did not.
//  2. It is the holder's if it continues the holder's schedule, which three evenly spaced heartbeats establish.
//  3. Otherwise it is a stray. Strays are accepted, because the holder may just be late. They are the duplicate's if the check
//     has expired, or if all since the holder's last heartbeat are evenly spaced, at least minStrays in number, and outlast the
//     TTL. If the holder had no schedule, it must also have been overdue when the duplicate was refused.
//
// In doubt the holder wins: a healthy instance must not be evicted.

const (
	// disputeTimeout is how long a dispute outlasts the last sign of the duplicate, in addition to the TTL.
	disputeTimeout = 10 * time.Minute
	// minStrays is the number of evenly spaced strays that show a new sender.
	minStrays = 4
	// maxJitter limits the deviation from a schedule that counts as on time. Below it, the limit is a tenth of the interval.
	maxJitter = 500 * time.Millisecond
)

// A verdict says what to do with a heartbeat.
type verdict uint8

const (
	accept     verdict = iota
	refuse             // it is the duplicate's, and the holder may be alive
	holderGone         // it is the duplicate's, and the holder has been silent for its TTL
)

// A beat is a heartbeat with the state of its check.
type beat struct {
	from     sender
	at       time.Time
	ttl      time.Duration
	critical bool // before this heartbeat
}

// A heartbeatHistory describes the accepted requests for one TTL check.
type heartbeatHistory struct {
	last         time.Time // of the last heartbeat or registration; zero if this leader saw none
	from         sender    // of that request
	isHeartbeat  bool      // that request was a heartbeat
	tokensDiffer bool      // the requests since the registration had several tokens
	gaps         [2]time.Duration
	dispute      *dispute
}

// A dispute holds the evidence about a holder and its duplicate.
type dispute struct {
	created           uint64 // CreateIndex of the holder
	holder, duplicate party
	tokensTell        bool          // each instance has a token of its own
	interval          time.Duration // of the holder's schedule; 0 if it had none
	longestGap        time.Duration // between the holder's last heartbeats before the dispute
	silence           time.Duration // of the holder when the dispute began; 0 if unknown

	strays strayRun
	onTime int  // the holder's heartbeats in a row
	quiet  bool // the duplicate sends no strays, so any stray is the holder's
}

// A party is one of the two instances of a dispute.
type party struct {
	address string
	sender            // of its last request before the dispute
	seen    time.Time // of its last sign of life
}

// A strayRun describes the strays since the holder's last heartbeat.
type strayRun struct {
	count  int
	last   time.Time
	gap    time.Duration // between the last two
	uneven bool
}

// about reports whether two durations are equal, apart from the jitter that is allowed for an interval.
func about(a, b, interval time.Duration) bool { return (a - b).Abs() <= min(interval/10, maxJitter) }

// isDisputed reports whether the check has a dispute whose holder is this instance.
func (h *heartbeatHistory) isDisputed(i *catalog.Instance) bool {
	return h.dispute != nil && h.dispute.created == i.CreateIndex && h.dispute.holder.address == i.Address
}

// registered starts a new history. The holder's registration proves it alive, and any other instance's ends the dispute.
func (h *heartbeatHistory) registered(i *catalog.Instance, from sender, now time.Time) {
	next := heartbeatHistory{last: now, from: from}
	if d := h.dispute; h.isDisputed(i) {
		d.holder.sender, d.holder.seen = from, now
		d.tokensTell = d.tokensTell && from.token != d.duplicate.token
		d.interval, d.silence, d.strays = 0, 0, strayRun{} // the holder may have restarted
		next.dispute = d
	}
	*h = next
}

// refused starts or prolongs a dispute, and reports whether it started one. A further duplicate starts a new dispute unless
// there are strays, which have spoiled the history.
func (h *heartbeatHistory) refused(holder *catalog.Instance, address string, from sender, now time.Time) bool {
	if d := h.dispute; h.isDisputed(holder) && now.Sub(d.duplicate.seen) < disputeTimeout {
		if d.duplicate.address == address || d.strays.count > 0 {
			d.duplicate.seen = now
			return false
		}
	}
	d := &dispute{created: holder.CreateIndex, holder: party{holder.Address, h.from, now}, duplicate: party{address, from, now}}
	d.longestGap = max(h.gaps[0], h.gaps[1])
	if !h.last.IsZero() {
		d.holder.seen, d.silence = h.last, now.Sub(h.last)
		d.tokensTell = !h.tokensDiffer && h.from.token != from.token
	}
	if about(h.gaps[0], h.gaps[1], h.gaps[1]) {
		d.interval = h.gaps[1]
	}
	h.dispute = d
	return true
}

// judge decides about a heartbeat, and records it if it is accepted.
func (h *heartbeatHistory) judge(b beat) verdict {
	if h.dispute != nil && b.at.Sub(h.dispute.duplicate.seen) > disputeTimeout+b.ttl {
		h.dispute = nil
	}
	if h.dispute != nil {
		if v := h.dispute.judge(b); v != accept {
			return v
		}
	}
	if h.isHeartbeat {
		h.gaps = [2]time.Duration{h.gaps[1], b.at.Sub(h.last)}
	}
	h.tokensDiffer = h.tokensDiffer || (!h.last.IsZero() && b.from.token != h.from.token)
	h.last, h.from, h.isHeartbeat = b.at, b.from, true
	return accept
}

func (d *dispute) judge(b beat) verdict {
	switch {
	case d.identifies(b.from, d.duplicate, d.holder):
		d.duplicate.seen, d.quiet = b.at, true
		if d.expired(b) {
			return holderGone
		}
		return refuse
	case d.quiet || d.identifies(b.from, d.holder, d.duplicate) || d.onSchedule(b):
		d.holder.seen, d.strays = b.at, strayRun{}
		d.onTime++
		d.quiet = d.quiet || d.onTime >= 3
		return accept
	case d.expired(b):
		return holderGone
	}
	d.onTime = 0
	d.strays.add(b.at)
	if d.straysAreNewSender(b) {
		return holderGone
	}
	if d.strays.count == 1 { // a holder that never returns to its schedule must not prolong the dispute for ever
		d.duplicate.seen = b.at
	}
	return accept
}

// identifies reports whether a request can be from p, and not from other.
func (d *dispute) identifies(from sender, p, other party) bool {
	byAddress := from.source == p.address && other.source != "" && other.source != p.address
	return byAddress || (d.tokensTell && from.token == p.token)
}

// onSchedule reports whether a heartbeat is due by the holder's schedule. Some heartbeats in between may have been lost.
func (d *dispute) onSchedule(b beat) bool {
	since := b.at.Sub(d.holder.seen)
	if d.interval == 0 || since > b.ttl+d.interval+maxJitter {
		return false
	}
	return about(since, max(since.Round(d.interval), d.interval), d.interval)
}

// expired reports whether the check is critical, and had no heartbeat for its TTL that could be the holder's.
func (d *dispute) expired(b beat) bool {
	return b.critical && b.at.Sub(d.holder.seen) > b.ttl && (d.strays.count == 0 || b.at.Sub(d.strays.last) > b.ttl)
}

func (d *dispute) straysAreNewSender(b beat) bool {
	if d.strays.uneven || d.strays.count < minStrays || b.at.Sub(d.holder.seen) <= b.ttl {
		return false
	}
	wasOverdue := d.silence > max(d.longestGap, d.strays.gap)*3/2
	return d.interval > 0 || wasOverdue
}

func (s *strayRun) add(at time.Time) {
	if s.count > 0 {
		gap := at.Sub(s.last)
		s.uneven = s.uneven || (s.count > 1 && !about(gap, s.gap, s.gap))
		s.gap = gap
	}
	s.count++
	s.last = at
}
