package clusterreg

import (
	"time"

	"lictor/catalog"
)

// A dispute starts when a duplicate is refused an ID. The duplicate may send heartbeats anyway, and these name only the check.
// Only the sender's address, its token and the expiry of the holder count as evidence. Without any, a heartbeat is accepted.

const (
	// disputeTimeout is how long after the duplicate's last request a dispute affects heartbeats, in addition to the TTL.
	disputeTimeout = 10 * time.Minute
	// disputeRetention is how long after that request lictor troubleshoot reports the dispute.
	disputeRetention = 24 * time.Hour
)

// A verdict says what to do with a heartbeat.
type verdict uint8

const (
	accept     verdict = iota
	refuse             // it is the duplicate's, and the holder may be alive
	holderGone         // the holder's TTL has expired
)

// A beat is a heartbeat with the state of its check.
type beat struct {
	from    sender
	at      time.Time
	ttl     time.Duration
	expired bool // the TTL ran out before this heartbeat
}

// A heartbeatHistory describes the accepted requests for one TTL check.
type heartbeatHistory struct {
	known        bool   // this leader has seen a heartbeat or registration
	from         sender // of the last one
	tokensDiffer bool   // the requests since the registration had several tokens
	dispute      *dispute
}

// A dispute holds the evidence about a holder and its duplicate.
type dispute struct {
	created           uint64 // CreateIndex of the holder
	holder, duplicate party
	tokensTell        bool      // each instance has a token of its own
	duplicateSeen     time.Time // of the last request that is known to be the duplicate's
	renewed           bool      // a heartbeat or registration was accepted since the last refusal
}

// A party is one of the two instances of a dispute.
type party struct {
	address string
	sender  // of its last request before the dispute
}

// isDisputed reports whether the check has a dispute whose holder is this instance.
func (h *heartbeatHistory) isDisputed(i *catalog.Instance) bool {
	return h.dispute != nil && h.dispute.created == i.CreateIndex && h.dispute.holder.address == i.Address
}

// registered starts a new history. The holder's registration proves it alive, and any other instance's ends the dispute.
func (h *heartbeatHistory) registered(i *catalog.Instance, from sender) {
	next := heartbeatHistory{known: true, from: from}
	if d := h.dispute; h.isDisputed(i) {
		d.holder.sender, d.renewed = from, true
		d.tokensTell = d.tokensTell && from.token != d.duplicate.token
		next.dispute = d
	}
	*h = next
}

// refused starts or prolongs a dispute, and reports whether it started one.
func (h *heartbeatHistory) refused(holder *catalog.Instance, address string, from sender, now time.Time) bool {
	if d := h.dispute; h.isDisputed(holder) && d.duplicate.address == address && now.Sub(d.duplicateSeen) < disputeTimeout {
		d.duplicateSeen, d.renewed = now, false
		return false
	}
	h.dispute = &dispute{created: holder.CreateIndex, holder: party{holder.Address, h.from}, duplicate: party{address, from},
		duplicateSeen: now, tokensTell: h.known && !h.tokensDiffer && h.from.token != from.token}
	return true
}

// judge decides about a heartbeat, and records it if it is accepted.
func (h *heartbeatHistory) judge(b beat) verdict {
	if d := h.dispute; d != nil && b.at.Sub(d.duplicateSeen) <= disputeTimeout+b.ttl {
		if v := d.judge(b); v != accept {
			return v
		}
	}
	h.tokensDiffer = h.tokensDiffer || (h.known && b.from.token != h.from.token)
	h.known, h.from = true, b.from
	return accept
}

func (d *dispute) judge(b beat) verdict {
	switch {
	case d.identifies(b.from, d.duplicate, d.holder):
		d.duplicateSeen = b.at
		if b.expired {
			return holderGone
		}
		return refuse
	case b.expired && !d.renewed && !d.identifies(b.from, d.holder, d.duplicate):
		return holderGone
	}
	d.renewed = true
	return accept
}

// identifies reports whether a request can be from p, and not from other.
func (d *dispute) identifies(from sender, p, other party) bool {
	byAddress := from.source == p.address && other.source != "" && other.source != p.address
	return byAddress || (d.tokensTell && from.token == p.token)
}
