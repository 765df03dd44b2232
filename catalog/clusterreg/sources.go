package clusterreg

import "time"

const (
	// massSilence is the number of checks from which a stop of their heartbeats is taken for an outage of a load balancer.
	massSilence = 5
	// maxSilence is how long such an outage postpones a deregistration. It is as long as gossip keeps a failed agent by default.
	maxSilence = 72 * time.Hour
)

// sources groups the checks by the client address of their last heartbeat. The leader cannot see that a load balancer is down,
// but all heartbeats from its address stop, whereas many instances rarely die at once. TTLs.mu guards it.
type sources struct {
	all       source             // has every check, for a load balancer that keeps its clients' addresses
	byAddress map[string]*source // has no more entries than there are checks
}

type source struct {
	address     string
	checks      int
	lastRequest time.Time // on the queue's clock
}

// add counts a check for an address, or for none if that is empty.
func (s *sources) add(address string) *source {
	s.all.checks++
	if address == "" {
		return &s.all
	}
	if s.byAddress == nil {
		s.byAddress = map[string]*source{}
	}
	if s.byAddress[address] == nil {
		s.byAddress[address] = &source{address: address}
	}
	s.byAddress[address].checks++
	return s.byAddress[address]
}

// remove undoes the call of add that returned from. It ignores nil.
func (s *sources) remove(from *source) {
	if from == nil {
		return
	}
	s.all.checks--
	if from == &s.all {
		return
	}
	from.checks--
	if from.checks == 0 {
		delete(s.byAddress, from.address)
	}
}

// heartbeat records a heartbeat from an address, for a check whose last one came from last, which may be nil.
func (s *sources) heartbeat(address string, last *source, now time.Time) *source {
	from := last
	if last == nil || last.address != address {
		s.remove(last)
		from = s.add(address)
	}
	from.lastRequest, s.all.lastRequest = now, now
	return from
}

// silentSince reports whether many checks share a source, and none of them has had a heartbeat after a time.
func (s *sources) silentSince(from *source, since time.Time) bool {
	return from != nil && (from.silentSince(since) || s.all.silentSince(since))
}

func (s *source) silentSince(since time.Time) bool {
	return s.checks >= massSilence && !s.lastRequest.After(since)
}
