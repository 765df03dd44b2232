package raftstore

import "time"

const (
	minReplacementDelay = time.Minute
	maxReplacementDelay = time.Hour
	stableLeaderTime    = 30 * time.Second // of passed probes, after which the backoff is reset
	overloadEndTime     = 10 * time.Minute // of passed probes, after which an overloadHold ends
)

// A replacementBackoff limits a series of replacements, whatever their cause. Two degraded leaders in a row
// are replaced at once, and further ones after a growing delay.
type replacementBackoff struct {
	term      uint64        // the last term whose leader could be replaced
	notBefore time.Time     // of the next replacement
	delay     time.Duration // after the next replacement
	suspected time.Time     // when the leader was last missing or suspected
}

// observe records a round of probes.
func (b *replacementBackoff) observe(now time.Time, leaderSuspected bool) {
	if leaderSuspected {
		b.suspected = now
	} else if now.Sub(b.suspected) >= stableLeaderTime {
		*b = replacementBackoff{}
	}
}

// allow reports whether the leader of a term may be replaced, and counts that once.
func (b *replacementBackoff) allow(now time.Time, term uint64) bool {
	if term != b.term && !now.Before(b.notBefore) {
		b.term, b.notBefore = term, now.Add(b.delay)
		b.delay = min(max(4*b.delay, minReplacementDelay), maxReplacementDelay)
	}
	return term == b.term
}

// An overloadHold suspends the replacement of slow leaders once the load has followed the leadership: the replaced leader has
// recovered, and its successor is slow before it was ever stable. Two separate faults can look the same, so the hold expires.
type overloadHold struct {
	replaced  string    // the ID of the slow leader that was last replaced; "" once a successor is stable
	until     time.Time // the end of the hold
	suspected time.Time // when the leader was last missing or suspected
}

// observe records a round of probes.
func (h *overloadHold) observe(now time.Time, leaderSuspected bool) {
	switch stable := now.Sub(h.suspected); {
	case leaderSuspected:
		h.suspected = now
	case stable >= overloadEndTime:
		*h = overloadHold{}
	case stable >= stableLeaderTime:
		h.replaced = ""
	}
}

// detect is called while the leader is slow. It starts the hold if the replaced leader has recovered, and reports whether it did.
func (h *overloadHold) detect(now time.Time, view peerView) bool {
	if !view[h.replaced].isHealthy() {
		return false
	}
	h.replaced, h.until = "", now.Add(maxReplacementDelay)
	return true
}

func (h *overloadHold) active(now time.Time) bool { return now.Before(h.until) }
