package proxy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy/forward"
	"lictor/internal/proxy/observe"
)

// A snapshot holds everything that a new connection or request needs. It is immutable once published.
type snapshot struct {
	settings    *Settings
	credentials *credentials
	public      address // zero without a public listener
	local       *forward.Pool
	policy      policy
	upstreams   map[address]*route
	retained    retained
	observe     observe.Settings
	warnings    []string
	replaced    chan struct{} // closed when a newer snapshot is published
}

func (s *snapshot) warnf(format string, args ...any) {
	s.warnings = append(s.warnings, fmt.Sprintf(format, args...))
}

// awaitReplacement reports whether a newer snapshot was published before the deadline.
func (s *snapshot) awaitReplacement(ctx context.Context, deadline time.Time) bool {
	select {
	case <-s.replaced:
		return true
	case <-time.After(time.Until(deadline)):
	case <-ctx.Done():
	}
	return false
}

// buildSnapshot returns nil until the registration, certificates and intentions have loaded.
func (p *proxy) buildSnapshot() *snapshot {
	service, err := p.service()
	if err != nil {
		return nil
	}
	settings := &service.Proxy
	s := &snapshot{settings: settings, retained: newRetained(), upstreams: map[address]*route{}, replaced: make(chan struct{})}
	var policyErr, observeErr error
	s.observe, observeErr = p.observeSettings(settings)
	if port := cmp.Or(max(settings.Config.BindPort, 0), service.Port); port != 0 {
		s.public = tcpAddress(cmp.Or(settings.Config.BindAddress, service.Address), port)
		s.policy, policyErr = loadPolicy(p.watches, settings)
	}
	s.credentials, err = loadCredentials(p.watches, settings.DestinationServiceName)
	if err != nil || policyErr != nil || observeErr != nil {
		return nil
	}
	retainer := retainer{configentry.OrZero(p.current.Load()).retained, s.retained, &p.dialer}
	s.local = retainer.localPool(settings)
	for _, u := range settings.Upstreams {
		if addr, ok := u.bindAddress(); ok {
			r := resolver{p.watches, retainer, s, &u, addr}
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
	// The service's own chain has the central protocol and Envoy extensions, which also apply to an unregistered proxy.
	service := *registered
	own, err := chainQuery(service.Proxy.DestinationServiceName, "").latest(p.watches)
	if err != nil {
		return nil, err
	}
	service.Proxy.EnvoyExtensions = slices.Concat(own.Chain.EnvoyExtensions, service.Proxy.EnvoyExtensions)
	service.Proxy.Config.Protocol = strings.ToLower(cmp.Or(service.Proxy.Config.Protocol, own.Chain.Protocol))
	return &service, nil
}

func (s *snapshot) warnUnsupported() {
	if s.policy.denyAll != nil {
		s.warnf("denying all inbound connections: %v", s.policy.denyAll)
	}
	s.warnings = append(s.warnings, s.policy.warnings...)
	for _, key := range s.settings.Config.mistyped {
		s.warnf("ignoring %s in Proxy.Config or proxy-defaults: it has the wrong type", key.Key())
	}
	for _, u := range s.settings.Upstreams {
		for _, key := range u.Config.mistyped {
			s.warnf("ignoring %s in the Config of upstream %s: it has the wrong type", key.Key(), u.DestinationName)
		}
	}
	if s.settings.Mode == "transparent" {
		s.warnf("transparent mode needs Envoy: serving only upstreams with a local port or socket")
	}
	if s.settings.Expose.Checks || len(s.settings.Expose.Paths) > 0 {
		s.warnf("exposed paths and checks need Envoy: their ports stay closed")
	}
}
