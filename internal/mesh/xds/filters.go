package xds

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strings"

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

// A filterVersion is the version of a filter in its three parts. Envoy reports it when it reconnects, and so carries the epoch over a
// restart of the agent, together with the intentions that it has really applied.
type filterVersion struct{ content, grants, epoch string }

func (v filterVersion) String() string { return v.content + " " + v.grants + " " + v.epoch }

func parseFilterVersion(text string) (v filterVersion) {
	if parts := strings.Split(text, " "); len(parts) == 3 {
		v = filterVersion{parts[0], parts[1], parts[2]}
	}
	return v
}

// A filter is the state of one desired filter.
//
// Envoy remembers a filter that it has rejected: it would acknowledge the same one again without applying it, and reject new listeners.
// So a filter travels alone, one version at a time, and each rejection is followed by a substitute.
type filter struct {
	version   filterVersion
	fallbacks func() []*corev3.TypedExtensionConfig

	accepted          *discoveryv3.Resource // what the proxy has, unless that is unknown or a fallback
	rejected          string                // the last version that it rejected, other than a fallback
	needsSubstitute   bool
	sentFallback      bool // in the last response
	rejectedFallbacks int  // of this version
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
			f := s.nextFilter(r.Name, filterVersion{r.Version, grants, e.id})
			f.fallbacks, r.Version = g.Fallbacks(i), f.version.String()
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

func (s *filterState) nextFilter(name string, version filterVersion) *filter {
	f := cmp.Or(s.filters[name], new(filter))
	if f.version != version {
		f.version, f.rejectedFallbacks = version, 0
	}
	if reported := s.reported[name]; reported != "" { // the last stream may have ended just after a rejection
		f.needsSubstitute = parseFilterVersion(reported).content != version.content
	}
	return f
}

// acknowledge is subscription.acknowledge.
func (s *filterState) acknowledge(req *request) (rejected bool) {
	answered := s.answeredBy(req).GetResources()
	rejected = s.subscription.acknowledge(req)
	if len(answered) == 0 || s.filters[answered[0].Name] == nil {
		return rejected
	}
	r := answered[0]
	f := s.filters[r.Name]
	switch f.needsSubstitute = rejected; {
	case f.sentFallback && rejected:
		f.rejectedFallbacks++
	case f.sentFallback:
	case !rejected:
		f.accepted = r
	case r == f.accepted:
		f.accepted = nil
	default:
		f.rejected, f.rejectedFallbacks = r.Version, max(f.rejectedFallbacks, 1) // the first fallback is a copy of it
	}
	if desired := s.desired[r.Name]; desired.Version == f.rejected && f.accepted.GetVersion() != f.rejected {
		s.awaitRetry(r.Name)
	}
	return rejected
}

// responses returns the substitutes and the filters that are due, and reports whether none of those waits.
func (s *filterState) responses(waits func(*discoveryv3.Resource) bool) (all []*response, complete bool) {
	var due []string
	complete = true
	for name, r := range s.desired {
		switch needsSubstitute := s.filters[name].needsSubstitute; {
		case !s.names[name] || (!needsSubstitute && !s.isDue(r)) || s.awaitsAck(name):
		case !needsSubstitute && waits(r):
			complete = false
		default:
			due = append(due, name)
		}
	}
	slices.Sort(due)
	for _, name := range due[:min(len(due), maxInFlight-len(s.inFlight))] {
		f := s.filters[name]
		var r *discoveryv3.Resource
		if f.sentFallback = false; f.needsSubstitute {
			r, f.needsSubstitute = f.substitute(), false
		}
		if r == nil && s.isDue(s.desired[name]) {
			r = s.desired[name]
		}
		if r != nil {
			all = s.appendResponse(all, []*discoveryv3.Resource{r}, nil)
		}
	}
	return all, complete
}

// substitute returns the accepted version if it is of the same epoch, and so admits nobody whom the desired one denies. Otherwise it
// returns a fallback, or nil if the proxy has rejected all.
func (f *filter) substitute() *discoveryv3.Resource {
	if f.accepted != nil && parseFilterVersion(f.accepted.Version).epoch == f.version.epoch {
		return f.accepted
	}
	for fallbacks := f.fallbacks(); f.rejectedFallbacks < len(fallbacks); f.rejectedFallbacks++ {
		config := fallbacks[f.rejectedFallbacks]
		encoded, err := encode([]*corev3.TypedExtensionConfig{config}, (*corev3.TypedExtensionConfig).GetName)
		if r := encoded[config.Name]; err == nil && r.Version != parseFilterVersion(f.rejected).content {
			r.Version = filterVersion{"fallback", f.version.grants, f.version.epoch}.String()
			f.accepted, f.sentFallback = nil, true
			return r
		}
	}
	return nil
}
