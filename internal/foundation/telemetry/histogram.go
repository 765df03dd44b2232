package telemetry

import "math"

// histogram is a snapshot of a Sample, or the difference between two snapshots. Its buckets are sorted and non-empty.
type histogram struct {
	count   uint64
	sum     float64
	buckets []bucket
}

type bucket struct {
	index int
	count uint64
}

func (s *Sample) read() histogram {
	h := histogram{sum: math.Float64frombits(s.sum.Load())}
	for i := range s.buckets {
		o := s.buckets[i].Load()
		if o == nil {
			continue
		}
		for j := range o {
			if n := o[j].Load(); n > 0 {
				h.count += n
				h.buckets = append(h.buckets, bucket{i*bucketsPerOctave + j, n})
			}
		}
	}
	return h
}

// since returns the difference between h and an earlier snapshot of the same Sample.
func (h histogram) since(earlier histogram) histogram {
	d := histogram{count: h.count - earlier.count, sum: h.sum - earlier.sum}
	if d.count == 0 {
		return histogram{}
	}
	prev := earlier.buckets
	for _, b := range h.buckets {
		if len(prev) > 0 && prev[0].index == b.index {
			b.count -= prev[0].count
			prev = prev[1:]
		}
		if b.count > 0 {
			d.buckets = append(d.buckets, b)
		}
	}
	return d
}

// merge returns the sum of two histograms.
func (h histogram) merge(other histogram) histogram {
	merged := histogram{count: h.count + other.count, sum: h.sum + other.sum}
	a, b := h.buckets, other.buckets
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0].index < b[0].index:
			merged.buckets, a = append(merged.buckets, a[0]), a[1:]
		case a[0].index > b[0].index:
			merged.buckets, b = append(merged.buckets, b[0]), b[1:]
		default:
			merged.buckets = append(merged.buckets, bucket{a[0].index, a[0].count + b[0].count})
			a, b = a[1:], b[1:]
		}
	}
	merged.buckets = append(append(merged.buckets, a...), b...)
	return merged
}

// countBelow returns the number of values that are less than bound, which must be a power of two.
func (h histogram) countBelow(bound float64) (count uint64) {
	end := bucketIndex(bound)
	for _, b := range h.buckets {
		if b.index < end {
			count += b.count
		}
	}
	return count
}

// quantile estimates the q-quantile. It returns NaN for an empty histogram.
func (h histogram) quantile(q float64) float64 {
	if h.count == 0 {
		return math.NaN()
	}
	rank := uint64(math.Ceil(q * float64(h.count)))
	for _, b := range h.buckets {
		if rank <= b.count {
			return h.value(b)
		}
		rank -= b.count
	}
	return h.value(h.buckets[len(h.buckets)-1])
}

// value estimates the values in a bucket: its midpoint, or the exact mean if it is the only bucket.
func (h histogram) value(b bucket) float64 {
	if len(h.buckets) == 1 {
		return h.sum / float64(h.count)
	}
	return midpoint(b.index)
}

// stddev estimates the sample standard deviation.
func (h histogram) stddev() float64 {
	if h.count < 2 {
		return 0
	}
	mean, squares := h.sum/float64(h.count), 0.0
	for _, b := range h.buckets {
		d := h.value(b) - mean
		squares += d * d * float64(b.count)
	}
	return math.Sqrt(squares / float64(h.count-1))
}
