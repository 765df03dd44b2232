package telemetry

import (
	"math"
	"sync"
	"sync/atomic"
)

// Counter counts events. It is safe for concurrent use, and a nil Counter does nothing.
type Counter struct {
	seriesID
	// Increments of one are counted separately, so that they need no lock.
	ones atomic.Uint64
	bulk bulk

	// Guarded by Registry.intervalMu: the totals at the start of the current interval, and the last finished interval.
	baseline totals
	last     totals

	pushed float64 // the sum at the last push; only the pusher uses it
}

// bulk accumulates increments other than one.
type bulk struct {
	mu sync.Mutex
	totals
}

// totals holds the count, sum, sum of squares and range of a counter's increments.
type totals struct {
	count    uint64
	ones     uint64 // the part of count that is increments of one
	sum      float64
	squares  float64
	min, max float64
}

// Counter returns the counter with the given dotted name (without prefix) and labels, creating it on first use.
func (r *Registry) Counter(name string, labels ...Label) *Counter {
	if r == nil {
		return nil
	}
	return r.counters.get(seriesID{name, labels})
}

// Inc counts one event.
func (c *Counter) Inc() {
	if c != nil {
		c.ones.Add(1)
	}
}

// Add counts one event of the given amount. It ignores amounts that are not positive and finite, as counters never decrease.
func (c *Counter) Add(amount float64) {
	if c == nil || !(amount > 0) || math.IsInf(amount, 1) {
		return
	}
	if amount == 1 {
		c.ones.Add(1)
		return
	}
	b := &c.bulk
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.min == 0 || amount < b.min {
		b.min = amount
	}
	b.max = max(b.max, amount)
	b.count++
	b.sum += amount
	b.squares += amount * amount
}

// read returns the cumulative totals. min and max cover only the increments other than one since the last reset.
func (c *Counter) read(reset bool) totals {
	c.bulk.mu.Lock()
	t := c.bulk.totals
	if reset {
		c.bulk.min, c.bulk.max = 0, 0
	}
	c.bulk.mu.Unlock()
	t.ones = c.ones.Load()
	t.count += t.ones
	t.sum += float64(t.ones)
	t.squares += float64(t.ones)
	return t
}

// since returns the difference between t and an earlier reading of the same counter.
func (t totals) since(earlier totals) totals {
	d := totals{
		count:   t.count - earlier.count,
		ones:    t.ones - earlier.ones,
		sum:     t.sum - earlier.sum,
		squares: t.squares - earlier.squares,
		min:     t.min,
		max:     t.max,
	}
	if t.max == 0 { // all increments were one
		d.min, d.max = 1, 1
	} else if d.ones > 0 {
		d.min, d.max = min(d.min, 1), max(d.max, 1)
	}
	return d
}

func (c *Counter) endInterval() {
	now := c.read(true)
	c.last, c.baseline = now.since(c.baseline), now
}
