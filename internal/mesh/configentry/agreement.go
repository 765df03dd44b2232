package configentry

import (
	"cmp"
	"strings"

	"lictor/internal/state"
)

// A sight is the entries as they would be after a change.
type sight struct {
	tx   *state.Tx
	put  *Entry // written over what is there; nil if nothing is
	gone *Entry // nil if nothing is

	version0        bool   // set while applying a version 0 command: see CommandVersion
	strict          bool   // also enforce the rules for new requests; never set in Apply
	defaultProtocol string // cached from proxy-defaults

	contents map[string]Content // that are looked at often, by the entries' keys; nobody changes them
	text     int                // bytes of entries that were read
}

func (s *sight) find(kind, name string) *Entry {
	k := key(kind, name)
	switch {
	case s.put != nil && k == key(s.put.Kind, s.put.Name):
		return s.put
	case s.gone != nil && k == key(s.gone.Kind, s.gone.Name):
		return nil
	}
	return Entries.Get(s.tx, k)
}

// read reads the content of an entry; nil if there is none.
func read[T any](s *sight, kind, name string) *T {
	t, _ := any(s.read(s.find(kind, name))).(*T)
	return t
}

func (s *sight) read(e *Entry) Content {
	if e == nil {
		return nil
	}
	s.text += len(e.Text)
	c, _ := e.Content() // what is stored can be read
	return c
}

// content is read for what is looked at more than once: it is kept.
func content[T any](s *sight, kind, name string) *T {
	k := key(kind, name)
	c, known := s.contents[k]
	if !known {
		c = s.read(s.find(kind, name))
		if s.contents == nil {
			s.contents = map[string]Content{}
		}
		s.contents[k] = c
	}
	t, _ := any(c).(*T)
	return t
}

// protocol is what a service speaks: what is said of it, else of all, else tcp.
func (s *sight) protocol(service string) string {
	if d := content[ServiceSettings](s, ServiceDefaults, service); d != nil && d.Protocol != "" {
		return d.Protocol
	}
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

// agree tells whether the entries that have to do with a changed one still fit together. Servers ask it whenever they carry
// out a command, also one that was written long ago: what it once let pass it must always let pass, and what it does must
// stay in proportion to the entries.
func (s *sight) agree(changed *Entry) error {
	switch changed.Kind {
	case ProxyDefaults, ServiceDefaults, ServiceRouter, ServiceSplitter, ServiceResolver:
	case IngressGateway:
		return s.ingress(s.find(IngressGateway, changed.Name))
	case ExportedServices:
		return s.exports()
	case ServiceIntentions:
		return s.intentions(changed.Name)
	default:
		return nil
	}
	services, gateways := s.concerned(changed)
	w := &walk{sight: s, passed: map[station]int{}}
	for _, name := range services {
		if err := w.chain(name); err != nil {
			return err
		}
		if err := s.intentions(name); err != nil {
			return err
		}
	}
	for _, g := range gateways {
		if err := s.ingress(g); err != nil {
			return err
		}
	}
	return s.exports()
}

// maxConcerned bounds how many services are looked at for one change.
const maxConcerned = 10_000

// concerned lists the services whose way leads through what a changed entry is about, itself first, and the gateways that
// stand before them.
func (s *sight) concerned(changed *Entry) (services []string, gateways []*Entry) {
	if changed.Kind == ProxyDefaults {
		for _, kind := range []string{ServiceRouter, ServiceSplitter, ServiceResolver, ServiceIntentions} {
			for e := range Entries.Prefix(s.tx, "id", state.Key(kind)) {
				services = append(services, e.Name)
			}
		}
		for e := range Entries.Prefix(s.tx, "id", state.Key(IngressGateway)) {
			gateways = append(gateways, e)
		}
		return lowered(services), gateways
	}
	services = []string{strings.ToLower(changed.Name)}
	seen := map[string]bool{services[0]: true}
	before := map[string]bool{} // gateways
	for at := 0; at < len(services) && len(services) < maxConcerned; at++ {
		for e := range Entries.Each(s.tx, "mentions", state.Key(services[at])) {
			name := strings.ToLower(e.Name)
			switch e.Kind {
			case IngressGateway:
				if !before[name] {
					before[name] = true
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

// ingress tells whether the services behind a gateway speak what its listeners do.
func (s *sight) ingress(e *Entry) error {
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
			if p := s.protocol(service.Name); l.Protocol != "tcp" && p != l.Protocol {
				return refuse("service %q has protocol %q, which does not match defined listener protocol %q", service.Name, p, l.Protocol)
			}
		}
	}
	return nil
}

// intentions tells whether those of a service that are about requests are of a service of which requests can be told apart.
func (s *sight) intentions(service string) error {
	t := read[Intentions](s, ServiceIntentions, service)
	if t == nil {
		return nil
	}
	p := s.protocol(service)
	for _, source := range t.Sources {
		if len(source.Permissions) > 0 && !IsL7(p) {
			return refuse("service %q has protocol %q, which is incompatible with L7 intentions permissions", service, p)
		}
	}
	return nil
}

// exports tells whether a service that other clusters may call needs other datacenters.
func (s *sight) exports() error {
	x := read[Exports](s, ExportedServices, defaultName)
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
			return refuse("peer exported service %q contains cross-datacenter resolver redirect", service.Name)
		}
		for _, f := range r.Failover {
			across := len(f.Datacenters) > 0
			for _, t := range f.Targets {
				across = across || t.Datacenter != ""
			}
			if across {
				return refuse("peer exported service %q contains cross-datacenter failover", service.Name)
			}
		}
	}
	return nil
}
