package configentry

import (
	"cmp"
	"strings"

	"lictor/internal/state"
)

// An entryView reads the stored entries with at most one pending write or deletion applied.
type entryView struct {
	tx      *state.Tx // nil for LookupOf
	put     *Entry    // pending write, or nil
	deleted *Entry    // pending deletion, or nil

	version0        bool       // set while applying a version 0 command: see CommandVersion
	strict          bool       // also enforce the rules for new requests; never set in Apply
	newListeners    bool       // also enforce the rule of admitListeners; never set in Apply
	consulRule      consulRule // also enforce this rule; never set in Apply
	defaultProtocol string     // cached from proxy-defaults

	contents  map[string]Content // decoded entries by key; must not be modified
	bytesRead int                // total size of the entries decoded so far
	watched   int                // number of watched lookups so far
}

func (s *entryView) find(kind, name string) *Entry {
	k := key(kind, name)
	switch {
	case s.put != nil && k == key(s.put.Kind, s.put.Name):
		return s.put
	case s.tx == nil, s.deleted != nil && k == key(s.deleted.Kind, s.deleted.Name):
		return nil
	}
	if s.tx.Watch() == nil {
		return Entries.Get(s.tx, k)
	}
	s.watched++
	return Entries.Get(narrow(s.tx, s.watched, kind), k)
}

// read decodes an entry's content. It returns nil if there is no such entry.
func read[T any](s *entryView, kind, name string) *T {
	t, _ := any(s.read(s.find(kind, name))).(*T)
	return t
}

func (s *entryView) read(e *Entry) Content {
	if e == nil {
		return nil
	}
	s.bytesRead += len(e.Text)
	c, _ := e.Content() // stored entries always decode
	return c
}

// content is like read, but caches the result. Callers must not modify it.
func content[T any](s *entryView, kind, name string) *T {
	k := key(kind, name)
	c, cached := s.contents[k]
	if !cached {
		c = s.read(s.find(kind, name))
		if s.contents == nil {
			s.contents = map[string]Content{}
		}
		s.contents[k] = c
	}
	t, _ := any(c).(*T)
	return t
}

// protocol returns a service's protocol from service-defaults, then proxy-defaults, and otherwise "tcp".
func (s *entryView) protocol(service string) string {
	if d := content[ServiceSettings](s, ServiceDefaults, service); d != nil && (d.Protocol != "" || s.consulRule == noInheritedProtocol) {
		return cmp.Or(d.Protocol, "tcp")
	}
	return s.globalProtocol()
}

// globalProtocol returns the protocol from proxy-defaults, and otherwise "tcp".
func (s *entryView) globalProtocol() string {
	if s.defaultProtocol == "" {
		s.defaultProtocol = "tcp"
		if d := content[ProxySettings](s, ProxyDefaults, globalName); d != nil {
			s.defaultProtocol = cmp.Or(d.protocol(s.version0), "tcp")
		}
	}
	return s.defaultProtocol
}

// IsL7 reports whether a protocol supports per-request routing.
func IsL7(protocol string) bool { return protocol != "tcp" }

// checkConsistency validates the entries related to a changed one against each other. Apply calls it, also for old log entries, so
// it must accept everything that it ever accepted, and its cost must stay proportional to the size of the entries.
func (s *entryView) checkConsistency(changed *Entry) error {
	switch changed.Kind {
	case ProxyDefaults, ServiceDefaults, ServiceRouter, ServiceSplitter, ServiceResolver:
	case IngressGateway:
		return s.checkIngress(s.find(IngressGateway, changed.Name))
	case ExportedServices:
		return s.checkExports()
	case ServiceIntentions:
		return s.checkIntentions(changed.Name)
	default:
		return nil
	}
	services, gateways := s.affected(changed)
	w := &chainValidator{entryView: s, visited: map[chainNode]int{}}
	for _, name := range services {
		if err := w.checkChain(name); err != nil {
			return err
		}
		if err := s.checkIntentions(name); err != nil {
			return err
		}
	}
	for _, g := range gateways {
		if err := s.checkIngress(g); err != nil {
			return err
		}
	}
	return s.checkExports()
}

// maxAffected limits the services that are checked for one change.
const maxAffected = 10_000

// affected lists the services whose discovery chains include the changed entry's service, that service first, and the ingress
// gateways that route to them.
func (s *entryView) affected(changed *Entry) (services []string, gateways []*Entry) {
	if changed.Kind == ProxyDefaults {
		for _, kind := range []string{ServiceRouter, ServiceSplitter, ServiceResolver, ServiceIntentions} {
			for e := range Entries.Prefix(s.tx, "id", state.Key(kind)) {
				if kind != ServiceIntentions || e.outline().hasL7 { // L4 intentions fit every protocol
					services = append(services, e.Name)
				}
			}
		}
		for e := range Entries.Prefix(s.tx, "id", state.Key(IngressGateway)) {
			gateways = append(gateways, e)
		}
		return lowerUnique(services), gateways
	}
	services = []string{strings.ToLower(changed.Name)}
	seen := map[string]bool{services[0]: true}
	seenGateways := map[string]bool{}
	for i := 0; i < len(services) && len(services) < maxAffected; i++ {
		for e := range Entries.Each(s.tx, "mentions", state.Key(services[i])) {
			name := strings.ToLower(e.Name)
			switch e.Kind {
			case IngressGateway:
				if !seenGateways[name] {
					seenGateways[name] = true
					gateways = append(gateways, e)
				}
			case ServiceRouter, ServiceSplitter, ServiceResolver:
				if !seen[name] {
					seen[name] = true
					services = append(services, name)
				}
			}
		}
	}
	return services, gateways
}

// checkIngress checks that an ingress gateway's services have the protocols of their listeners.
func (s *entryView) checkIngress(e *Entry) error {
	if e == nil {
		return nil
	}
	g := read[Ingress](s, IngressGateway, e.Name)
	if g == nil {
		return nil
	}
	for _, l := range g.Listeners {
		for _, service := range l.Services {
			if service.Name == wildcard {
				continue
			}
			if p := s.protocol(service.Name); p != l.Protocol && (l.Protocol != "tcp" || s.needsTCP(service.Name)) {
				return errListenerProtocol(e, service.Name, p, l.Protocol)
			}
		}
	}
	return nil
}

// checkIntentions checks that a service with L7 intentions has an L7 protocol.
func (s *entryView) checkIntentions(service string) error {
	e := s.find(ServiceIntentions, service)
	if !e.outline().hasL7 {
		return nil
	}
	if p := s.protocol(service); !IsL7(p) {
		return errNotL7(e, service, p)
	}
	return nil
}

// checkExports checks that no exported service redirects or fails over to another datacenter.
func (s *entryView) checkExports() error {
	e := s.find(ExportedServices, defaultName)
	x, _ := s.read(e).(*Exports)
	if x == nil {
		return nil
	}
	seen := map[string]bool{}
	for _, service := range x.Services {
		r := content[Resolver](s, ServiceResolver, service.Name)
		if r == nil || seen[service.Name] {
			continue
		}
		seen[service.Name] = true
		if r.Redirect != nil && r.Redirect.Datacenter != "" {
			return errCrossDatacenter(e, service.Name, "resolver redirect")
		}
		for _, f := range r.Failover {
			crossDatacenter := len(f.Datacenters) > 0
			for _, t := range f.Targets {
				crossDatacenter = crossDatacenter || t.Datacenter != ""
			}
			if crossDatacenter {
				return errCrossDatacenter(e, service.Name, "failover")
			}
		}
	}
	return nil
}
