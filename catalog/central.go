package catalog

import "lictor/internal/state"

// CentralConfig merges proxy-defaults and service-defaults into proxies, for queries with MergeCentralConfig.
type CentralConfig interface {
	// Merger returns a function that merges the defaults into a copy of an instance.
	Merger(tx *state.Tx) func(*Instance) *Instance
	// Watch makes tx watch the defaults and returns the index of their last change.
	Watch(tx *state.Tx) uint64
}

// central returns the defaults to apply to a query's result.
func (s *Service) central(merge bool) CentralConfig {
	if merge && s.Central != nil {
		return s.Central
	}
	return noCentralConfig{}
}

type noCentralConfig struct{}

func (noCentralConfig) Watch(*state.Tx) uint64 { return 0 }

func (noCentralConfig) Merger(*state.Tx) func(*Instance) *Instance {
	return func(i *Instance) *Instance { return i }
}
