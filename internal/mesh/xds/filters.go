package xds

import (
	"cmp"
	"crypto/rand"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"lictor/internal/mesh/xds/authz"
	"lictor/internal/mesh/xds/resources"
)

// An epoch of a guard lasts while its intentions only widen. A new one drains the guard's filter chains.
type epoch struct {
	id     string // random, so that it never returns
	grants authz.Grants
}

// A filterState sends the filters that enforce intentions. See "Intentions by ECDS" in DESIGN.md.
type filterState struct {
	*subscription
	epochs   map[string]epoch   // by guard
	filters  map[string]*filter // by name
	reported map[string]string  // the versions with which the proxy resumed, until the next update
}

// resume records the versions in the proxy's first request for filters, and reports whether there are any. The caller must then call
// setGuards again.
func (s *filterState) resume(req *request) bool {
	if req.GetTypeUrl() != filterType || s.started {
		return false
	}
	s.reported = req.GetInitialResourceVersions()
	return len(s.reported) > 0
}

// setGuards replaces the filters, and sets the epoch of each guard.
func (s *filterState) setGuards(guards []*resources.Guard) error {
	epochs, filters, desired := map[string]epoch{}, map[string]*filter{}, map[string]*discoveryv3.Resource{}
	for _, g := range guards {
		encoded, err := encode(g.Filters, (*corev3.TypedExtensionConfig).GetName)
		if err != nil {
			return err
		}
		grants := g.Grants.Digest()
		e := epoch{s.epochOf(g, grants), g.Grants}
		g.SetEpoch(e.id)
		epochs[g.Name] = e
		for i, config := range g.Filters {
			r := encoded[config.Name]
			f := cmp.Or(s.filters[r.Name], new(filter))
			f.setDesired(filterVersion{r.Version, grants, e.id}, g.Substitutes(i))
			if reported := s.reported[r.Name]; reported != "" {
				f.resume(parseFilterVersion(reported))
			}
			r.Version = f.version.String()
			filters[r.Name], desired[r.Name] = f, r
		}
	}
	s.epochs, s.filters, s.reported = epochs, filters, nil
	s.update(desired)
	return nil
}

// epochOf continues the epoch unless access may have narrowed. After a reconnect only equal intentions prove that, because the earlier
// ones are unknown.
func (s *filterState) epochOf(g *resources.Guard, grants string) string {
	if !slices.ContainsFunc(g.Filters, func(f *corev3.TypedExtensionConfig) bool { return s.reported[f.Name] != "" }) {
		if last, ok := s.epochs[g.Name]; ok && g.Grants.Covers(last.grants) {
			return last.id
		}
		return newEpoch()
	}
	id := parseFilterVersion(s.reported[g.Filters[0].Name]).epoch
	for _, f := range g.Filters {
		if v := parseFilterVersion(s.reported[f.Name]); v.grants != grants || v.epoch != id {
			return newEpoch()
		}
	}
	return id
}

func newEpoch() string { return rand.Text()[:12] }

// epochID returns the current epoch of a guard.
func (s *filterState) epochID(g *resources.Guard) string { return s.epochs[g.Name].id }

// acknowledge is subscription.acknowledge.
func (s *filterState) acknowledge(req *request) (rejected bool) {
	answered := s.answeredBy(req).GetResources()
	rejected = s.subscription.acknowledge(req)
	if len(answered) == 0 || s.filters[answered[0].Name] == nil {
		return rejected
	}
	name := answered[0].Name
	s.filters[name].answered(answered[0], rejected)
	if s.filters[name].hasRejected(s.desired[name]) {
		s.awaitRetry(name)
	}
	return rejected
}

// responses returns the substitutes and the filters that are due, and reports whether none of those waits.
func (s *filterState) responses(waits func(*discoveryv3.Resource) bool) (all []*response, complete bool) {
	var due []string
	complete = true
	for name, r := range s.desired {
		switch needsSubstitute := s.filters[name].phase == substituteDue; {
		case !s.names[name] || (!needsSubstitute && !s.isDue(r)) || s.awaitsAck(name):
		case !needsSubstitute && waits(r):
			complete = false
		default:
			due = append(due, name)
		}
	}
	slices.Sort(due)
	for _, name := range due[:min(len(due), maxInFlight-len(s.inFlight))] {
		r := s.filters[name].takeSubstitute()
		if r == nil && s.isDue(s.desired[name]) {
			r = s.desired[name]
		}
		if r != nil {
			all = s.appendResponse(all, []*discoveryv3.Resource{r}, nil)
		}
	}
	return all, complete
}
