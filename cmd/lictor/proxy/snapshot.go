package proxy

import (
	"cmp"
	"fmt"
	"slices"
)

// A snapshot holds everything that a new connection needs. It is immutable once published.
type snapshot struct {
	settings    *Settings
	credentials *credentials
	public      address // zero without a public listener
	policy      policy
	upstreams   map[address]*route
	warnings    []string
	replaced    chan struct{} // closed when a newer snapshot is published
}

func (s *snapshot) warnf(format string, args ...any) {
	s.warnings = append(s.warnings, fmt.Sprintf(format, args...))
}

// buildSnapshot returns nil until the registration, certificates and intentions have loaded.
func (p *proxy) buildSnapshot() *snapshot {
	service, err := p.service()
	if err != nil {
		return nil
	}
	settings := &service.Proxy
	s := &snapshot{settings: settings, upstreams: map[address]*route{}, replaced: make(chan struct{})}
	var policyErr error
	if port := cmp.Or(int(settings.Config.BindPort), service.Port); port != 0 {
		s.public = tcpAddress(cmp.Or(settings.Config.BindAddress, service.Address), port)
		s.policy, policyErr = loadPolicy(p.watches, settings)
	}
	if s.credentials, err = loadCredentials(p.watches, settings.DestinationServiceName); err != nil || policyErr != nil {
		return nil
	}
	for _, u := range settings.Upstreams {
		if addr, ok := u.bindAddress(); ok {
			r := resolver{p.watches, s, &u}
			s.upstreams[addr] = r.route()
		}
	}
	s.warnUnsupported()
	return s
}

func (p *proxy) service() (_ *Service, err error) {
	registered := p.Static
	if registered == nil {
		if registered, err = serviceQuery(p.ProxyID).latest(p.watches); err != nil {
			return nil, err
		}
	}
	// The service's own chain lists the central Envoy extensions, which also apply to an unregistered proxy.
	service := *registered
	own, err := chainQuery(service.Proxy.DestinationServiceName, "").latest(p.watches)
	if err != nil {
		return nil, err
	}
	service.Proxy.EnvoyExtensions = slices.Concat(own.Chain.EnvoyExtensions, service.Proxy.EnvoyExtensions)
	return &service, nil
}

func (s *snapshot) warnUnsupported() {
	if s.policy.denyAll != nil {
		s.warnf("denying all inbound connections: %v", s.policy.denyAll)
	}
	for _, key := range s.settings.Config.mistyped {
		s.warnf("ignoring %s in Proxy.Config or proxy-defaults: it has the wrong type", key)
	}
	for _, u := range s.settings.Upstreams {
		for _, key := range u.Config.mistyped {
			s.warnf("ignoring %s in the Config of upstream %s: it has the wrong type", key, u.DestinationName)
		}
	}
	if s.settings.Mode == "transparent" {
		s.warnf("transparent mode needs Envoy: serving only upstreams with a local port or socket")
	}
	if s.settings.Expose.Checks || len(s.settings.Expose.Paths) > 0 {
		s.warnf("exposed paths and checks need Envoy: their ports stay closed")
	}
}
