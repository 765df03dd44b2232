package configentry

import (
	"cmp"
	"strings"
)

// A walk follows the ways of services through routers, splitters and resolvers, to tell what keeps them from being one. It
// is no compiler: it goes by each station once, however many ways lead there, and makes nothing.
type walk struct {
	*sight
	service  string          // where it began this time
	protocol string          // of that service
	paths    int             // of redirects that were followed
	passed   map[station]int // on which path, for the first time; nothing was wrong there, or the walk would have ended
}

// A station is a service's splitter or resolver, as something that speaks a protocol leads there.
type station struct{ kind, service, protocol string }

// pass notes that the walk comes by, on a path, and gives the one on which it did before; 0 if it did not.
func (w *walk) pass(kind, service string, path int) int {
	at := station{kind, strings.ToLower(service), w.protocol}
	before := w.passed[at]
	if before == 0 {
		w.passed[at] = path
	}
	return before
}

// chain tells what keeps the way of a service from being one.
func (w *walk) chain(service string) error {
	w.service, w.protocol = service, w.sight.protocol(service)
	if e := w.named(service); e != nil {
		w.service = e.Name
	}
	if r := read[Router](w.sight, ServiceRouter, service); r != nil {
		for _, route := range r.Routes {
			to, subset := service, ""
			if d := route.Destination; d != nil {
				to, subset = cmp.Or(d.Service, service), d.ServiceSubset
			}
			if err := w.split(to, subset); err != nil {
				return err
			}
		}
	}
	if err := w.split(service, ""); err != nil {
		return err
	}
	routed := w.find(ServiceRouter, service) != nil || w.find(ServiceSplitter, service) != nil
	if routed && !IsL7(w.protocol) {
		return refuse("discovery chain %q uses a protocol %q that does not permit advanced routing or splitting behavior", w.service, w.protocol)
	}
	return nil
}

// named finds an entry that tells how a service's name is written.
func (s *sight) named(service string) *Entry {
	for _, kind := range []string{ServiceRouter, ServiceSplitter, ServiceResolver, ServiceDefaults} {
		if e := s.find(kind, service); e != nil {
			return e
		}
	}
	return nil
}

// split goes on at a service's splitter, unless a subset is asked for, and at all to which its splits lead. Splits that lead
// back are accepted here: splitCycle rejects them in new requests.
func (w *walk) split(service, subset string) error {
	ahead := []Split{{Service: service, ServiceSubset: subset}}
	for len(ahead) > 0 {
		service, subset := ahead[0].Service, ahead[0].ServiceSubset
		ahead = ahead[1:]
		if subset != "" || w.find(ServiceSplitter, service) == nil {
			if err := w.resolve(service, subset); err != nil {
				return err
			}
			continue
		}
		if w.pass(ServiceSplitter, service, 1) != 0 {
			continue
		}
		for _, to := range read[Splitter](w.sight, ServiceSplitter, service).Splits {
			to.Service = cmp.Or(to.Service, service)
			if !strings.EqualFold(to.Service, service) {
				ahead = append(ahead, to)
			} else if err := w.resolve(service, to.ServiceSubset); err != nil {
				return err
			}
		}
	}
	return nil
}

// resolve goes on at a service's resolver, and where its redirects lead.
func (w *walk) resolve(service, subset string) error {
	w.paths++
	var path []string
	for {
		if err := w.speaks(service); err != nil {
			return err
		}
		r := content[Resolver](w.sight, ServiceResolver, service)
		if r == nil {
			r = &Resolver{}
		}
		if r.lacks(subset) {
			return refuse("service %q does not have a subset named %q", service, subset)
		}
		if err := w.failover(service, subset, r); err != nil {
			return err
		}
		path = append(path, strings.ToLower(service))
		switch w.pass(ServiceResolver, service, w.paths) {
		case 0:
		case w.paths:
			return refuse("detected circular resolver redirect: [%s]", strings.Join(path, " -> "))
		default:
			return nil
		}
		d := r.Redirect
		switch {
		case d == nil, d.Peer != "", d.Datacenter != "" && (!w.strict || d.Service == "" || strings.EqualFold(d.Service, service)):
			return nil
		}
		service, subset = cmp.Or(d.Service, service), d.ServiceSubset
	}
}

// failover checks the failover policy of the subset that the chain reaches. Version 0 checks the policies of all subsets.
func (w *walk) failover(service, subset string, r *Resolver) error {
	reached := cmp.Or(subset, r.DefaultSubset)
	if _, ok := r.Failover[reached]; !ok || w.version0 {
		reached = wildcard
	}
	if r.Redirect != nil || len(r.Failover) == 0 || w.pass("failover/"+reached, service, 1) != 0 {
		return nil
	}
	names := []string{reached}
	if w.version0 {
		names = sortedKeys(r.Failover)
	}
	for _, name := range names {
		f := r.Failover[name]
		if f.Service != "" && (w.strict || len(f.Datacenters) == 0) {
			if err := w.failoverTarget(f.Service, f.ServiceSubset); err != nil {
				return err
			}
		}
		for _, t := range f.Targets {
			if !w.strict || t == nil || t.Peer != "" {
				continue
			}
			if err := w.failoverTarget(cmp.Or(t.Service, service), t.ServiceSubset); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *walk) failoverTarget(service, subset string) error {
	if err := w.speaks(service); err != nil {
		return err
	}
	if to := content[Resolver](w.sight, ServiceResolver, service); subset != "" && (to == nil || to.lacks(subset)) {
		return refuse("service %q does not have a subset named %q", service, subset)
	}
	return nil
}

// lacks tells whether nobody is found who asks for a subset. Of a service that stands for another one it does not matter.
func (r *Resolver) lacks(subset string) bool { return r.Redirect == nil && !r.HasSubset(subset) }

func (w *walk) speaks(service string) error {
	if p := w.sight.protocol(service); p != w.protocol {
		return refuse("discovery chain %q uses inconsistent protocols; service %q has %q which is not %q", w.service, service, p, w.protocol)
	}
	return nil
}
