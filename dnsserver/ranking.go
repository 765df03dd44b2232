package dnsserver

import (
	"cmp"
	"slices"
	"time"
)

// A ranking holds the instances of a prepared query with Near, nearest first.
type ranking []*rank

// A rank holds the instances at one distance. It is never empty.
type rank struct {
	distance time.Duration
	urn
}

func (r *ranking) update(distance time.Duration, c poolChange) {
	at, found := slices.BinarySearchFunc(*r, distance, func(r *rank, d time.Duration) int { return cmp.Compare(r.distance, d) })
	if !found {
		*r = slices.Insert(*r, at, &rank{distance: distance})
	}
	if u := (*r)[at]; c.delta > 0 {
		u.add(c.record, c.member, 0)
	} else if u.remove(c.record, c.member, 0); len(u.candidates) == 0 {
		*r = slices.Delete(*r, at, at+1)
	}
}

// fill adds the nearest instances to l until it has n records, or a host name for its CNAME record.
func (r ranking) fill(l *instanceList, n int) {
	l.reply.keepOrder = true
	for position, tied := range r {
		for _, c := range tied.draw(n, false) { // all n, because some may repeat a nearer record
			added := len(l.groups)
			if l.add(new(instanceOf(c.members[0].entry))); len(l.groups) > added {
				l.groups[added].rank = position + 1
			}
			if len(l.groups) == 0 || len(l.groups) == n {
				l.reply.noCache = l.reply.noCache || (len(l.groups) > 0 && len(tied.candidates) > 1)
				return
			}
		}
	}
}
