package proxy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/internal/mesh/configentry"
)

// Rules is the central configuration of a service that is not part of its proxy's Settings.
type Rules struct {
	Protocol   string                      // of the discovery chain
	Intentions []*configentry.Intention    // in order of precedence
	JWT        *configentry.JWTRequirement // at the top level of the service-intentions entry
	RateLimits *configentry.RateLimits
}

// A Problem describes a setting that the proxy cannot enforce.
type Problem struct {
	Text    string
	Ignored bool // traffic passes as if the setting were absent; otherwise it is denied
}

// Unenforceable lists the settings that a proxy with this configuration cannot enforce. It runs the checks of a running proxy, so
// that the two cannot disagree.
func Unenforceable(s *Settings, rules Rules) (problems []Problem) {
	for _, text := range inboundDenials(s, rules) {
		problems = append(problems, Problem{Text: text})
	}
	for _, u := range s.Upstreams {
		_, listens := u.bindAddress()
		r := resolver{snapshot: &snapshot{settings: s}, upstream: &u}
		if err := r.checkSupported(); listens && err != nil {
			problems = append(problems, Problem{Text: fmt.Sprintf("refusing connections to upstream %s: %v", u.DestinationName, err)})
		}
	}
	// Envoy listeners deny a service with rate limits. This proxy serves it, so that an upgrade does not stop its traffic.
	if limits := rules.RateLimits; limits != nil && (limits.InstanceLevel.RequestsPerSecond > 0 || len(limits.InstanceLevel.Routes) > 0) {
		problems = append(problems, Problem{Text: "ignoring RateLimits in service-defaults: requests are not limited", Ignored: true})
	}
	return problems
}

// UnenforceableRoutes lists the routes that a proxy ignores or fails, given the agent's response with a service's discovery chain.
func UnenforceableRoutes(service string, response json.RawMessage) (problems []Problem, err error) {
	var decoded chainResponse
	if err := json.Unmarshal(response, &decoded); err != nil {
		return nil, err
	}
	err = decoded.Chain.compile(service)
	for _, text := range decoded.Chain.warnings {
		problems = append(problems, Problem{Text: text})
	}
	return problems, err
}

func inboundDenials(s *Settings, rules Rules) []string {
	var intentions intentionSet
	intentions.compile(rules.Intentions)
	p := newPolicy(s, &intentions, rules.JWT)
	if p.denyAll != nil {
		return []string{fmt.Sprintf("denying all inbound connections: %v", p.denyAll)}
	}
	if isHTTP(strings.ToLower(cmp.Or(s.Config.Protocol, rules.Protocol))) {
		return p.warnings
	}
	denials := p.warnings
	for _, source := range slices.Sorted(maps.Keys(p.rules)) {
		if p.rules[source].permissions != nil {
			denials = append(denials, fmt.Sprintf("denying connections from %s: %v", source, p.authorize(source, p.service, nil)))
		}
	}
	return denials
}
