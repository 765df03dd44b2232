package telemetry

import "sync/atomic"

// A Switch reports whether prefix_filter lets a counter or sample be exported, so that a hot path can skip measuring one that is
// hidden. It follows reloads, and is safe for concurrent use.
type Switch struct {
	registry *Registry
	name     string
	last     atomic.Pointer[switchState]
}

type switchState struct {
	filter *filter
	on     bool
}

// Switch returns the Switch of the named metric.
func (r *Registry) Switch(name string) *Switch { return &Switch{registry: r, name: name} }

// On reports whether the metric is exported.
func (s *Switch) On() bool {
	if s.registry == nil {
		return false
	}
	current, last := s.registry.filter.Load(), s.last.Load()
	if last == nil || last.filter != current {
		last = &switchState{current, current.allows(s.registry.fullName(s.name))}
		s.last.Store(last)
	}
	return last.on
}
