package telemetry

import (
	"sync"
	"sync/atomic"
)

// maxLabels is the maximum number of labels in a vector.
const maxLabels = 5

type vectorKey [maxLabels]string

// vector is a set of series with one name whose label values are known only at run time.
type vector[T any] struct {
	store  *store[T]
	name   string
	labels []string
	retention

	// mu guards cache, which holds at most maxSeriesPerName series plus the overflow series.
	mu    sync.RWMutex
	cache map[vectorKey]*vectorEntry[T]
}

type vectorEntry[T any] struct {
	series *T
	used   atomic.Int64 // see vector.use
}

// Counters is a set of counters with one name and different label values.
type Counters struct{ vector[Counter] }

// Samples is a set of samples with one name and different label values.
type Samples struct{ vector[Sample] }

// Counters returns a counter vector with the given label names. It panics if there are more than five.
func (r *Registry) Counters(name string, labels ...string) *Counters {
	if r == nil {
		return nil
	}
	return &Counters{newVector(&r.counters, name, labels)}
}

// Samples returns a sample vector with the given label names. It panics if there are more than five.
func (r *Registry) Samples(name string, labels ...string) *Samples {
	if r == nil {
		return nil
	}
	return &Samples{newVector(&r.samples, name, labels)}
}

// With returns the counter for the label values, given in label order. Beyond 256 label sets it returns the Overflow counter.
func (c *Counters) With(labelValues ...string) *Counter {
	if c == nil {
		return nil
	}
	return c.with(labelValues)
}

// With returns the sample for the label values, given in label order. Beyond 256 label sets it returns the Overflow sample.
func (s *Samples) With(labelValues ...string) *Sample {
	if s == nil {
		return nil
	}
	return s.with(labelValues)
}

func newVector[T any](series *store[T], name string, labels []string) vector[T] {
	if len(labels) > maxLabels {
		panic("telemetry: " + name + " has more labels than a vector takes")
	}
	return vector[T]{store: series, name: name, labels: labels, cache: map[vectorKey]*vectorEntry[T]{}}
}

func (v *vector[T]) with(labelValues []string) *T {
	var key vectorKey
	copy(key[:len(v.labels)], labelValues)
	v.mu.RLock()
	if e := v.cache[key]; e != nil {
		defer v.mu.RUnlock()
		return v.use(e)
	}
	v.mu.RUnlock()
	return v.resolve(key)
}

// resolve returns the series of a key that was not cached, or the overflow series if there is no room for it.
func (v *vector[T]) resolve(key vectorKey) *T {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.cache[key] == nil && len(v.cache) >= maxSeriesPerName {
		if series := v.replaceIdle(key); series != nil {
			v.cache[key] = &vectorEntry[T]{series: series}
		} else {
			key = v.overflowKey()
		}
	}
	if v.cache[key] == nil {
		v.cache[key] = &vectorEntry[T]{series: v.store.get(v.id(key))}
	}
	return v.use(v.cache[key])
}

func (v *vector[T]) overflowKey() (key vectorKey) {
	for i := range v.labels {
		key[i] = Overflow
	}
	return key
}

func (v *vector[T]) id(key vectorKey) seriesID {
	labels := make([]Label, len(v.labels))
	for i, name := range v.labels {
		labels[i] = Label{name, key[i]}
	}
	return seriesID{v.name, labels}
}
