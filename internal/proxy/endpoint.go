package proxy

import (
	"cmp"
	"math/rand/v2"
)

type endpoint struct {
	address
	weight float64
}

// An instance is one row of a health query.
type instance struct {
	Node struct {
		Address         string
		TaggedAddresses struct{ WAN string }
	}
	Service struct {
		Address, PeerName string
		Port              int
		Weights           struct{ Passing, Warning float64 }
		TaggedAddresses   struct {
			WAN struct {
				Address string
				Port    int
			}
		}
	}
	Checks []struct{ Status string }
}

func (i *instance) address(wan bool) address {
	s := &i.Service
	if tagged := s.TaggedAddresses.WAN; wan {
		return tcpAddress(cmp.Or(tagged.Address, s.Address, i.Node.TaggedAddresses.WAN, i.Node.Address), cmp.Or(tagged.Port, s.Port))
	}
	return tcpAddress(cmp.Or(s.Address, i.Node.Address), s.Port)
}

// weight is zero for an instance that must get no connections.
func (i *instance) weight(onlyPassing bool) float64 {
	weight := max(i.Service.Weights.Passing, 1)
	for _, check := range i.Checks {
		switch {
		case check.Status == "warning" && !onlyPassing:
			weight = i.Service.Weights.Warning
		case check.Status != "passing":
			return 0
		}
	}
	return weight
}

func healthyEndpoints(instances []instance, onlyPassing, wan bool) (endpoints []endpoint) {
	for _, i := range instances {
		if weight := i.weight(onlyPassing); weight > 0 {
			endpoints = append(endpoints, endpoint{i.address(wan), weight})
		}
	}
	return endpoints
}

// pickWeighted returns the index of a random item, with a probability proportional to its weight.
func pickWeighted[T any](items []T, weight func(T) float64) (picked int) {
	total := 0.0
	for i, item := range items {
		w := weight(item)
		if total += w; rand.Float64()*total < w {
			picked = i
		}
	}
	return picked
}
