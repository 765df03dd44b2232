package xds

import (
	"cmp"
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

// A subscription compares the resources of one type that a proxy should have with those it has. Only its methods change its fields.
type subscription struct {
	typeURL string
	desired map[string]*discoveryv3.Resource
	spares  func(name string) bool // reports whether the proxy keeps a resource that is not desired; may be nil, and is set once

	started   bool
	names     map[string]bool
	nameBytes int
	held      map[string]string // versions that were sent; "" if the proxy may have any version

	nonce    uint64 // of the last response
	inFlight []*response
	batches  map[*response]bool // those of inFlight that do not count towards maxInFlight
	rejected map[string]bool    // names in rejected responses that await a retry
	retrying map[string]bool    // names that are sent in responses of their own until the proxy accepts them
}

func newSubscription(typeURL string) *subscription {
	return &subscription{typeURL: typeURL, names: map[string]bool{}, held: map[string]string{},
		batches: map[*response]bool{}, rejected: map[string]bool{}, retrying: map[string]bool{}}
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
		delete(s.retrying, name)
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
	// The versions that a proxy resumes with are not trusted: Envoy applies the valid resources of a response that it rejects,
	// but does not record their versions. It skips resources that it already has. The names tell what to remove.
	if !s.started && s.typeURL != endpointType {
		for name := range req.GetInitialResourceVersions() {
			s.held[name] = ""
		}
	}
	s.started = true
	return nil
}

// answeredBy returns the response in flight that a request accepts or rejects, or nil. s may be nil.
func (s *subscription) answeredBy(req *request) *response {
	if s == nil {
		return nil
	}
	for _, r := range s.inFlight {
		if r.Nonce == req.GetResponseNonce() {
			return r
		}
	}
	return nil
}

// acknowledge handles an ACK or NACK, which also settles earlier responses, and reports whether it was a NACK.
func (s *subscription) acknowledge(req *request) (rejected bool) {
	at := slices.Index(s.inFlight, s.answeredBy(req))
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
			delete(s.retrying, name)
		}
	}
	for _, r := range s.inFlight[:at+1] {
		delete(s.batches, r)
	}
	s.inFlight = slices.Delete(s.inFlight, 0, at+1)
	return rejected
}

// update replaces the desired resources, and retries the rejected ones.
func (s *subscription) update(desired map[string]*discoveryv3.Resource) {
	s.desired = desired
	s.retry()
	for name := range s.retrying {
		if desired[name] == nil {
			delete(s.retrying, name)
		}
	}
}

// retry makes the rejected resources and removals due again.
func (s *subscription) retry() {
	for name := range s.rejected {
		s.held[name], s.retrying[name] = "", true
	}
	clear(s.rejected)
}

// sendAlone makes r desired and due in a response of its own, whatever the proxy has.
func (s *subscription) sendAlone(r *discoveryv3.Resource) {
	s.desired[r.Name], s.held[r.Name], s.retrying[r.Name] = r, "", true
	delete(s.rejected, r.Name)
}

// restore undoes sendAlone without making the original due. original is nil if the resource was not desired.
func (s *subscription) restore(name string, original *discoveryv3.Resource) {
	delete(s.desired, name)
	if original != nil {
		s.desired[name], s.held[name] = original, original.Version
	}
}

// awaitRetry holds the desired version of a resource back until the next retry.
func (s *subscription) awaitRetry(name string) {
	s.held[name], s.rejected[name] = s.desired[name].Version, true
}

// resend makes a resource due although it has not changed.
func (s *subscription) resend(name string) { delete(s.held, name) }

func (s *subscription) hasResponded() bool { return s.nonce > 0 }
func (s *subscription) hasInFlight() bool  { return len(s.inFlight) > 0 }
func (s *subscription) hasRejected() bool  { return len(s.rejected) > 0 }
func (s *subscription) isRetrying() bool   { return len(s.retrying) > 0 }
func (s *subscription) accepted() bool     { return !s.hasInFlight() && !s.hasRejected() }

// lastAnswered returns the nonce of the last response that the proxy has accepted or rejected, or 0.
func (s *subscription) lastAnswered() uint64 { return s.nonce - uint64(len(s.inFlight)) }

// isSettled reports whether the proxy has accepted exactly the desired resources.
func (s *subscription) isSettled() bool {
	for _, r := range s.desired {
		if !s.wasSent(r) {
			return false
		}
	}
	return s.accepted() && !s.isRetrying() && len(s.held) == len(s.desired)
}

// wasSent reports whether r is the last version that was sent.
func (s *subscription) wasSent(r *discoveryv3.Resource) bool { return s.held[r.Name] == r.Version }

// has reports whether the proxy has, or was sent, any version of a resource.
func (s *subscription) has(name string) bool {
	_, held := s.held[name]
	return held
}

// mayHave is has, but is also true before the proxy has said what it has.
func (s *subscription) mayHave(name string) bool { return !s.started || s.has(name) }

// isDue reports whether the proxy subscribes to r and was not sent this version.
func (s *subscription) isDue(r *discoveryv3.Resource) bool {
	return !s.wasSent(r) && (s.names[wildcard] || s.names[r.Name])
}

// awaitsAck reports whether a resource is in a response that the proxy has not answered.
func (s *subscription) awaitsAck(name string) bool {
	return slices.ContainsFunc(s.inFlight, func(r *response) bool {
		_, found := slices.BinarySearchFunc(r.Resources, name, func(r *discoveryv3.Resource, name string) int { return cmp.Compare(r.Name, name) })
		return found
	})
}

// obsolete lists the resources that the proxy has and should not have.
func (s *subscription) obsolete() (names []string) {
	for name := range s.held {
		if s.desired[name] == nil && (s.spares == nil || !s.spares(name)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// respond returns the responses that are due: one with the changed resources and the given removals, then one for each retried
// resource, so that it cannot fail the others again. A wildcard subscription always gets a first response, because Envoy waits
// for it to finish starting. The resources for which waits, if not nil, is true stay due.
func (s *subscription) respond(removed []string, waits func(*discoveryv3.Resource) bool) (all []*response) {
	var changed, retried []*discoveryv3.Resource
	first := !s.hasResponded() && s.names[wildcard]
	for name, r := range s.desired {
		switch {
		case !s.isDue(r):
		case waits != nil && waits(r):
			first = false
		case s.retrying[name]:
			retried = append(retried, r)
		default:
			changed = append(changed, r)
		}
	}
	byName := func(a, b *discoveryv3.Resource) int { return cmp.Compare(a.Name, b.Name) }
	slices.SortFunc(changed, byName)
	slices.SortFunc(retried, byName)
	if len(changed)+len(removed) > 0 || first {
		all = s.appendResponse(all, changed, removed)
	}
	for i := range retried {
		all = s.appendResponse(all, retried[i:i+1], nil)
	}
	return all
}

// appendResponse records a response as sent, unless too many are in flight.
func (s *subscription) appendResponse(all []*response, resources []*discoveryv3.Resource, removed []string) []*response {
	if len(s.inFlight)-len(s.batches) >= maxInFlight {
		return all
	}
	return append(all, s.record(resources, removed))
}

// sendBatch returns a response with those of the named resources that are due, however many are in flight. The caller limits that.
func (s *subscription) sendBatch(names []string) []*response {
	var due []*discoveryv3.Resource
	for _, name := range slices.Sorted(slices.Values(names)) {
		if r := s.desired[name]; r != nil && s.isDue(r) {
			due = append(due, r)
		}
	}
	if len(due) == 0 {
		return nil
	}
	r := s.record(due, nil)
	s.batches[r] = true
	return []*response{r}
}

func (s *subscription) record(resources []*discoveryv3.Resource, removed []string) *response {
	for _, r := range resources {
		s.held[r.Name] = r.Version
	}
	for _, name := range removed {
		delete(s.held, name)
	}
	s.nonce++
	r := &response{TypeUrl: s.typeURL, Nonce: strconv.FormatUint(s.nonce, 10), Resources: resources, RemovedResources: removed}
	s.inFlight = append(s.inFlight, r)
	return r
}
