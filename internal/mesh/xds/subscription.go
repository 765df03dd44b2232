package xds

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	wildcard = "*"
	// maxInFlight limits the unacknowledged responses of one type. Further changes are coalesced.
	maxInFlight = 8
	// maxSubscribedBytes limits the memory for the subscribed names of one type, each counted with nameOverhead.
	maxSubscribedBytes = 4 << 20
	nameOverhead       = 64
)

// A subscription compares the resources of one type that a proxy should have with those it has.
type subscription struct {
	typeURL string
	desired map[string]*discoveryv3.Resource

	started   bool
	names     map[string]bool
	nameBytes int
	held      map[string]string // versions that were sent or resumed; "" if unknown

	nonce    uint64 // of the last response
	inFlight []*response
	rejected map[string]bool // names in rejected responses
}

func newSubscription(typeURL string) *subscription {
	return &subscription{typeURL: typeURL, names: map[string]bool{}, held: map[string]string{}, rejected: map[string]bool{}}
}

func (s *subscription) subscribe(req *request) error {
	added := req.GetResourceNamesSubscribe()
	if !s.started && len(added) == 0 && (s.typeURL == clusterType || s.typeURL == listenerType) {
		added = []string{wildcard}
	}
	for _, name := range req.GetResourceNamesUnsubscribe() {
		if s.names[name] {
			s.nameBytes -= len(name) + nameOverhead
		}
		delete(s.names, name)
		delete(s.held, name)
		delete(s.rejected, name)
	}
	for _, name := range added {
		if !s.names[name] {
			s.names[name] = true
			s.nameBytes += len(name) + nameOverhead
		}
		if s.nameBytes > maxSubscribedBytes {
			return status.Errorf(codes.ResourceExhausted, "too many subscriptions to %s", s.typeURL)
		}
		delete(s.held, name) // the protocol requires a resend, as the proxy may have dropped the resource
	}
	// Endpoints are always resent: a cluster may have changed since the last stream, or may still be warming.
	if !s.started && s.typeURL != endpointType {
		maps.Copy(s.held, req.GetInitialResourceVersions())
	}
	s.started = true
	return nil
}

// acknowledge handles an ACK or NACK, which also settles earlier responses, and reports whether it was a NACK.
func (s *subscription) acknowledge(req *request) (rejected bool) {
	at := slices.IndexFunc(s.inFlight, func(r *response) bool { return r.Nonce == req.GetResponseNonce() })
	if at < 0 {
		return false
	}
	rejected = req.GetErrorDetail() != nil
	names := slices.Clone(s.inFlight[at].RemovedResources)
	for _, r := range s.inFlight[at].Resources {
		names = append(names, r.Name)
	}
	for _, name := range names {
		if rejected {
			s.rejected[name] = true
		} else {
			delete(s.rejected, name)
		}
	}
	s.inFlight = slices.Delete(s.inFlight, 0, at+1)
	return rejected
}

// update replaces the desired resources. Rejected ones are retried now and not earlier, which avoids a NACK loop.
func (s *subscription) update(desired map[string]*discoveryv3.Resource) {
	s.desired = desired
	for name := range s.rejected {
		s.held[name] = ""
	}
	clear(s.rejected)
}

func (s *subscription) accepted() bool { return len(s.inFlight) == 0 && len(s.rejected) == 0 }

// obsolete lists the resources that the proxy has and should not have.
func (s *subscription) obsolete() (names []string) {
	for name := range s.held {
		if s.desired[name] == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// respond returns the changed resources with the given removals, or nil if no response is due. A wildcard subscription always gets a
// first response, because Envoy waits for it to finish starting.
func (s *subscription) respond(removed []string) *response {
	if len(s.inFlight) >= maxInFlight {
		return nil
	}
	var changed []*discoveryv3.Resource
	for name, r := range s.desired {
		if s.held[name] != r.Version && (s.names[wildcard] || s.names[name]) {
			changed, s.held[name] = append(changed, r), r.Version
		}
	}
	if len(changed)+len(removed) == 0 && (s.nonce > 0 || !s.names[wildcard]) {
		return nil
	}
	for _, name := range removed {
		delete(s.held, name)
	}
	slices.SortFunc(changed, func(a, b *discoveryv3.Resource) int { return cmp.Compare(a.Name, b.Name) })
	s.nonce++
	r := &response{TypeUrl: s.typeURL, Nonce: strconv.FormatUint(s.nonce, 10), Resources: changed, RemovedResources: removed}
	s.inFlight = append(s.inFlight, r)
	return r
}
