package configentry

import (
	"slices"
	"strings"
)

// DeniesUnlisted reports whether i has permissions that only allow, above a deny. It then denies the requests that none of them matches,
// whatever the default policy is: otherwise it would restrict nothing, and undo the deny. The result is false if one permission matches
// every request. matches holds the intentions that match i's destination, in any order.
func DeniesUnlisted(matches []*Intention, i *Intention) bool {
	if len(i.Permissions) == 0 || slices.ContainsFunc(i.Permissions, restrictsOrAllowsAll) {
		return false
	}
	if next := nextAction(matches, i); next != nil {
		return next.Action == Deny
	}
	// A local deny from the wildcard also covers the services of a peer that no intention of that peer names.
	return i.SourcePeer != "" && slices.ContainsFunc(matches, func(m *Intention) bool {
		return m.SourcePeer == "" && m.SourceName == wildcard && m.Action == Deny
	})
}

// WithUnlistedDenied returns i, or a copy whose permissions end with a deny of all requests if DeniesUnlisted applies.
func WithUnlistedDenied(matches []*Intention, i *Intention) *Intention {
	if !DeniesUnlisted(matches, i) {
		return i
	}
	closed := *i
	closed.Permissions = append(slices.Clip(i.Permissions), &Permission{Action: Deny})
	return &closed
}

func restrictsOrAllowsAll(p *Permission) bool {
	if p == nil || p.Action != Allow || len(OrZero(p.JWT).Providers) > 0 {
		return true
	}
	h := OrZero(p.HTTP)
	return !p.DistinguishesPaths() && len(h.Header) == 0 && len(h.Methods) == 0
}

// nextAction returns the intention with an action that is next in precedence for the source of i, or nil.
func nextAction(matches []*Intention, i *Intention) (next *Intention) {
	rank := func(m *Intention) int { return Precedence(m.SourceName, m.DestinationName) }
	for _, m := range matches {
		sameSource := strings.EqualFold(m.SourcePeer, i.SourcePeer) && (m.SourceName == i.SourceName || m.SourceName == wildcard)
		if sameSource && m.Action != "" && rank(m) < rank(i) && (next == nil || rank(m) > rank(next)) {
			next = m
		}
	}
	return next
}
