package telemetry

import (
	"math"
	"sync/atomic"
	"time"
)

// A Sample is a log-linear histogram. Each power of two (octave) is divided into bucketsPerOctave equal buckets, so
// values are accurate to about 3%:
//
//	value  2^-14          2^-13                2^25        2^26
//	       |--|--|...|--|--|-- ... 40 octaves ...--|--|...|
//	bucket   0  1     15  16                             639
//
// Values out of range go into the first or last bucket. Each octave is allocated on first use.
const (
	bucketsPerOctave = 16
	octaves          = 40
	lowestExponent   = -14
)

type octave [bucketsPerOctave]atomic.Uint64

// Sample is a histogram of values, usually durations in milliseconds. It is safe for concurrent use, and a nil Sample does nothing.
type Sample struct {
	seriesID
	buckets [octaves]atomic.Pointer[octave]
	sum     atomic.Uint64 // bits of a float64

	// The minimum and maximum of the current interval, as float64 bits.
	min, max atomic.Uint64

	// Guarded by Registry.intervalMu: the histogram at the start of the current interval, and the last finished interval.
	baseline histogram
	last     intervalStats
}

// intervalStats holds a Sample's values for one interval.
type intervalStats struct {
	hist     histogram
	min, max float64
}

func newSample(id seriesID) *Sample {
	s := &Sample{seriesID: id}
	s.resetExtremes()
	return s
}

// Sample returns the sample with the given dotted name (without prefix) and labels, creating it on first use.
func (r *Registry) Sample(name string, labels ...Label) *Sample {
	if r == nil {
		return nil
	}
	return r.samples.get(seriesID{name, labels})
}

// Observe records a value. It ignores NaN and infinities.
func (s *Sample) Observe(value float64) {
	if s == nil || math.IsNaN(value) || math.IsInf(value, 0) {
		return
	}
	index := bucketIndex(value)
	o := s.buckets[index/bucketsPerOctave].Load()
	if o == nil {
		o = s.allocOctave(index / bucketsPerOctave)
	}
	o[index%bucketsPerOctave].Add(1)
	addFloat(&s.sum, value)
	if value < math.Float64frombits(s.min.Load()) {
		s.updateExtreme(&s.min, value, func(a, b float64) bool { return a < b })
	}
	if value > math.Float64frombits(s.max.Load()) {
		s.updateExtreme(&s.max, value, func(a, b float64) bool { return a > b })
	}
}

// Duration records d in milliseconds.
func (s *Sample) Duration(d time.Duration) { s.Observe(float64(d) / float64(time.Millisecond)) }

// Since records the time elapsed since start in milliseconds.
func (s *Sample) Since(start time.Time) {
	if s != nil {
		s.Duration(time.Since(start))
	}
}

func (s *Sample) allocOctave(i int) *octave {
	s.buckets[i].CompareAndSwap(nil, new(octave))
	return s.buckets[i].Load()
}

func (s *Sample) updateExtreme(bits *atomic.Uint64, value float64, exceeds func(a, b float64) bool) {
	for {
		old := bits.Load()
		if !exceeds(value, math.Float64frombits(old)) || bits.CompareAndSwap(old, math.Float64bits(value)) {
			return
		}
	}
}

func (s *Sample) resetExtremes() (lo, hi float64) {
	lo = math.Float64frombits(s.min.Swap(math.Float64bits(math.Inf(1))))
	hi = math.Float64frombits(s.max.Swap(math.Float64bits(math.Inf(-1))))
	return lo, hi
}

func (s *Sample) endInterval() {
	now := s.read()
	lo, hi := s.resetExtremes()
	s.last = intervalStats{hist: now.since(s.baseline), min: lo, max: hi}
	s.baseline = now
}

// current returns the statistics of the unfinished interval.
func (s *Sample) current() intervalStats {
	return intervalStats{
		hist: s.read().since(s.baseline),
		min:  math.Float64frombits(s.min.Load()),
		max:  math.Float64frombits(s.max.Load()),
	}
}

func bucketIndex(value float64) int {
	bits := math.Float64bits(value)
	exponent := int(bits>>52&0x7ff) - 1023 - lowestExponent
	switch {
	case value <= 0 || exponent < 0:
		return 0
	case exponent >= octaves:
		return octaves*bucketsPerOctave - 1
	}
	return exponent*bucketsPerOctave + int(bits>>48&(bucketsPerOctave-1))
}

// midpoint returns the value at the center of a bucket.
func midpoint(index int) float64 {
	low := math.Ldexp(1, index/bucketsPerOctave+lowestExponent)
	return low * (1 + (float64(index%bucketsPerOctave)+0.5)/bucketsPerOctave)
}
