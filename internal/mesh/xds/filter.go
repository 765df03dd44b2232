package xds

import (
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"lictor/internal/mesh/xds/resources"
)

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

type filterPhase int

const (
	regular       filterPhase = iota // the desired version is sent when it is due
	substituteDue                    // the proxy may remember a rejected version
	standInSent                      // a copy or a fallback awaits its answer
)

// A filter is the state of one desired filter.
//
// Envoy remembers a filter that it has rejected: it would acknowledge the same one again without applying it, and reject new listeners.
// So a filter travels alone, one version at a time, and each rejection is followed by a substitute: the accepted version, or else a
// stand-in. The stand-ins are a copy of the desired version, and then its fallbacks.
type filter struct {
	version     filterVersion
	substitutes resources.Substitutes
	phase       filterPhase

	accepted *discoveryv3.Resource // what the proxy has, unless that is unknown or a stand-in
	rejected string                // the last version that it rejected, other than a stand-in

	// These describe the desired version.
	copyIsFutile     bool
	skippedFallbacks int
}

func (f *filter) setDesired(version filterVersion, substitutes resources.Substitutes) {
	if f.version != version {
		f.copyIsFutile, f.skippedFallbacks = false, 0
	}
	f.version, f.substitutes = version, substitutes
}

// resume takes the version with which the proxy has reconnected. The last stream may have ended just after it rejected another.
func (f *filter) resume(reported filterVersion) {
	if reported.content != f.version.content {
		f.phase = substituteDue
	}
}

// answered records that the proxy has accepted or rejected r.
func (f *filter) answered(r *discoveryv3.Resource, rejected bool) {
	wasStandIn := f.phase == standInSent
	f.phase = regular
	if rejected {
		f.phase = substituteDue
	}
	switch {
	case wasStandIn && rejected:
		f.skipStandIn()
	case wasStandIn:
	case !rejected:
		f.accepted = r
	case r == f.accepted:
		f.accepted = nil
	default:
		f.rejected, f.copyIsFutile = r.Version, true
	}
}

// hasRejected reports whether the proxy has rejected r, and not accepted it since.
func (f *filter) hasRejected(r *discoveryv3.Resource) bool {
	return r.Version == f.rejected && f.accepted.GetVersion() != f.rejected
}

// takeSubstitute returns the substitute that is due, for the caller to send. It returns nil if none is due or the proxy has rejected all.
func (f *filter) takeSubstitute() *discoveryv3.Resource {
	due := f.phase == substituteDue
	f.phase = regular
	if !due {
		return nil
	}
	if f.accepted != nil && parseFilterVersion(f.accepted.Version).epoch == f.version.epoch {
		return f.accepted // it admits nobody whom the desired version denies
	}
	for config := f.nextStandIn(); config != nil; config = f.nextStandIn() {
		encoded, err := encode([]*corev3.TypedExtensionConfig{config}, (*corev3.TypedExtensionConfig).GetName)
		if r := encoded[config.Name]; err == nil && r.Version != parseFilterVersion(f.rejected).content {
			r.Version = filterVersion{"fallback", f.version.grants, f.version.epoch}.String()
			f.accepted, f.phase = nil, standInSent
			return r
		}
		f.skipStandIn()
	}
	return nil
}

func (f *filter) nextStandIn() *corev3.TypedExtensionConfig {
	if !f.copyIsFutile {
		return f.substitutes.Copy()
	}
	if fallbacks := f.substitutes.Fallbacks(); f.skippedFallbacks < len(fallbacks) {
		return fallbacks[f.skippedFallbacks]
	}
	return nil
}

func (f *filter) skipStandIn() {
	if f.copyIsFutile {
		f.skippedFallbacks++
	}
	f.copyIsFutile = true
}
