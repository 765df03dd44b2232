package telemetry

import (
	"slices"
	"strings"
	"sync"
)

// Label is one dimension of a series.
type Label struct {
	Name  string
	Value string
}

// seriesID identifies a series by its dotted name, without the prefix, and its labels.
type seriesID struct {
	name   string
	labels []Label
}

// store holds the series of one kind.
type store[T any] struct {
	newSeries  func(seriesID) *T
	maxPerName int

	// mu guards the rest.
	mu      sync.RWMutex
	byKey   map[string]*T
	perName map[string]int
	all     []*T
}

// find returns the series for a key (see seriesID.key), or nil.
func (s *store[T]) find(key []byte) *T {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byKey[string(key)]
}

// get returns the series for id, creating it if needed. Beyond the cardinality limits it returns an overflow series.
func (s *store[T]) get(id seriesID) *T {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byKey == nil {
		s.byKey, s.perName = map[string]*T{}, map[string]int{}
	}
	if found := s.byKey[id.key()]; found != nil {
		return found
	}
	id = s.applyLimits(id)
	key := id.key()
	if found := s.byKey[key]; found != nil {
		return found
	}
	series := s.newSeries(seriesID{name: strings.Clone(id.name), labels: slices.Clone(id.labels)})
	s.byKey[key] = series
	s.perName[id.name]++
	s.all = append(s.all, series)
	return series
}

// replace removes the series old, and creates one of the same name for id. It returns nil if old has no series of its own.
func (s *store[T]) replace(old, id seriesID) *T {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.all, s.byKey[old.key()])
	if i < 0 {
		return nil
	}
	series := s.newSeries(id)
	delete(s.byKey, old.key())
	s.byKey[id.key()] = series
	s.all = slices.Concat(s.all[:i], s.all[i+1:], []*T{series}) // callers of list may still read the old slice
	return series
}

// applyLimits returns id, or the ID of an overflow series if a cardinality limit is reached. The caller must hold mu.
func (s *store[T]) applyLimits(id seriesID) seriesID {
	if len(s.all) >= maxSeries && s.perName[id.name] == 0 {
		return seriesID{name: Overflow}
	}
	if len(id.labels) == 0 || s.perName[id.name] < s.maxPerName {
		return id
	}
	labels := slices.Clone(id.labels)
	for i := range labels {
		labels[i].Value = Overflow
	}
	return seriesID{name: id.name, labels: labels}
}

// list returns all series in creation order. The caller must not modify the slice.
func (s *store[T]) list() []*T {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.all[:len(s.all):len(s.all)]
}

func (id seriesID) key() string {
	key := append([]byte(nil), id.name...)
	for _, l := range id.labels {
		key = appendLabel(key, l.Name, l.Value)
	}
	return string(key)
}

// appendLabel appends a label to a key. The separator bytes never occur in valid UTF-8.
func appendLabel(key []byte, name, value string) []byte {
	key = append(append(key, 0xff), name...)
	return append(append(key, 0xfe), value...)
}
