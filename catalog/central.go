package catalog

import "lictor/internal/state"

// CentralConfig merges proxy-defaults and service-defaults into proxies, for queries with MergeCentralConfig.
type CentralConfig interface {
	// Merger returns a function that merges the defaults into a copy of an instance. It watches the defaults that it reads.
	Merger(tx *state.Tx) func(*Instance) *Instance
	// Index returns the index at which any defaults last changed. It watches nothing.
	Index(tx *state.Tx) uint64
}

// central returns the defaults to apply to a query's result.
func (s *Service) central(merge bool) CentralConfig {
	if merge && s.Central != nil {
		return s.Central
	}
	return noCentralConfig{}
}

type noCentralConfig struct{}

func (noCentralConfig) Index(*state.Tx) uint64 { return 0 }

func (noCentralConfig) Merger(*state.Tx) func(*Instance) *Instance {
	return func(i *Instance) *Instance { return i }
}
