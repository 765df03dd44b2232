package xds

import (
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
type filter struct {
	version   filterVersion
	applied   string // the epoch of the version that the proxy has accepted last
	fallbacks func() []*corev3.TypedExtensionConfig
	tried     int // fallbacks that were sent for this version
}

// A filterState sends the filters that enforce intentions. See "Intentions by ECDS" in DESIGN.md.
type filterState struct {
	*subscription
	epochs       map[string]epoch   // by guard
	filters      map[string]*filter // by name
	reported     map[string]string  // the versions with which the proxy resumed, until the next update
	needFallback []string           // rejected filters whose old version may admit a revoked caller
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
	f := s.filters[name]
	if f == nil {
		f = new(filter)
	}
	if f.version != version {
		f.version, f.tried = version, 0
	}
	if reported, ok := s.reported[name]; ok {
		f.applied = parseFilterVersion(reported).epoch
	}
	return f
}

// acknowledge is subscription.acknowledge. A rejected filter needs a fallback, unless the proxy has one of the same epoch, which admits
// nobody whom the rejected one denies.
func (s *filterState) acknowledge(req *request) (rejected bool) {
	answered := s.answeredBy(req).GetResources()
	rejected = s.subscription.acknowledge(req)
	if rejected && len(answered) > 1 {
		s.retry() // at once and one by one, to find the cause
		return true
	}
	for _, r := range answered {
		switch f, v := s.filters[r.Name], parseFilterVersion(r.Version); {
		case f == nil:
		case !rejected:
			f.applied = v.epoch
		case v.grants == f.version.grants && v.epoch == f.version.epoch && f.applied != v.epoch:
			s.needFallback = append(s.needFallback, r.Name)
		}
	}
	return rejected
}

// responses returns the fallbacks and the filters that are due. A rejected filter is still retried after its fallback.
func (s *filterState) responses() (all []*response) {
	for _, name := range s.needFallback { // the NACK has made room among the responses in flight
		if r := s.nextFallback(name); r != nil {
			all = s.appendResponse(all, []*discoveryv3.Resource{r}, nil)
		}
	}
	s.needFallback = nil
	return append(all, s.respond(nil, nil)...)
}

// nextFallback returns nil if all were tried.
func (s *filterState) nextFallback(name string) *discoveryv3.Resource {
	f := s.filters[name]
	if f == nil {
		return nil
	}
	fallbacks := f.fallbacks()
	if f.tried >= len(fallbacks) {
		return nil
	}
	f.tried++
	encoded, err := encode(fallbacks[f.tried-1:f.tried], (*corev3.TypedExtensionConfig).GetName)
	if err != nil {
		return nil
	}
	r := encoded[name]
	r.Version = filterVersion{r.Version, f.version.grants, f.version.epoch}.String()
	return r
}
