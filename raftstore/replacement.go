package raftstore

import "time"

const (
	minReplacementDelay = time.Minute
	maxReplacementDelay = time.Hour
	stableLeaderTime    = 30 * time.Second // of passed probes, after which the backoff is reset
)

// A replacementBackoff ends a series of elections whose cause moves with the leadership, such as overload. Two degraded leaders in a
// row are replaced at once, and further ones after a growing delay.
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
