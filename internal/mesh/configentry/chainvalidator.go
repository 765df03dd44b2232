package configentry

import (
	"cmp"
	"fmt"
	"strings"
)

// A chainValidator follows discovery chains through routers, splitters and resolvers to find errors. Unlike the compiler, it builds
// nothing and visits each node once, however many routes lead there.
type chainValidator struct {
	*entryView
	service  string            // the service whose chain is being checked
	protocol string            // of that service
	paths    int               // number of redirect paths followed so far
	visited  map[chainNode]int // the path that first visited each node; an error there would have ended validation
}

// A chainNode is a service's splitter, resolver or failover policy, reached from a chain with the given protocol.
type chainNode struct{ kind, service, protocol string }

// A referrer says which entries lead to a node, so that an error can name them. Both are nil at the start of a chain.
type referrer struct {
	last *Entry // refers to the node
	own  *Entry // the last one on the way that belongs to the chain's own service
}

// through returns the referrer of the nodes to which e refers.
func (w *chainValidator) through(from referrer, e *Entry) referrer {
	from.last = e
	if strings.EqualFold(e.Name, w.service) {
		from.own = e
	}
	return from
}

// visit records the first path that reaches a node. It returns the path recorded earlier, or 0 on the first visit.
func (w *chainValidator) visit(kind, service string, path int) int {
	node := chainNode{kind, strings.ToLower(service), w.protocol}
	first := w.visited[node]
	if first == 0 {
		w.visited[node] = path
	}
	return first
}

// checkChain validates the discovery chain of a service.
func (w *chainValidator) checkChain(service string) error {
	w.service, w.protocol = service, w.entryView.protocol(service)
	if e := w.anyEntry(service); e != nil {
		w.service = e.Name
	}
	router := w.find(ServiceRouter, service)
	if r, _ := w.read(router).(*Router); r != nil {
		for _, route := range r.Routes {
			to, subset := service, ""
			if d := route.Destination; d != nil {
				to, subset = cmp.Or(d.Service, service), d.ServiceSubset
			}
			if err := w.split(to, subset, w.through(referrer{}, router)); err != nil {
				return err
			}
		}
	}
	if err := w.split(service, "", referrer{}); err != nil {
		return err
	}
	if routing := cmp.Or(router, w.find(ServiceSplitter, service)); routing != nil && !IsL7(w.protocol) {
		return errNotRoutable(routing, w.service, w.protocol)
	}
	return nil
}

// anyEntry returns one of a service's entries, which has the name's stored spelling, or nil.
func (s *entryView) anyEntry(service string) *Entry {
	for _, kind := range []string{ServiceRouter, ServiceSplitter, ServiceResolver, ServiceDefaults} {
		if e := s.find(kind, service); e != nil {
			return e
		}
	}
	return nil
}

// split follows a service's splitter transitively, unless a subset is requested. Cycles are accepted here: splitCycle rejects them
// in new requests.
func (w *chainValidator) split(service, subset string, from referrer) error {
	type target struct {
		service, subset string
		from            referrer
	}
	queue := []target{{service, subset, from}}
	for len(queue) > 0 {
		service, subset, from := queue[0].service, queue[0].subset, queue[0].from
		queue = queue[1:]
		splitter := w.find(ServiceSplitter, service)
		if subset != "" || splitter == nil {
			if err := w.resolve(service, subset, from); err != nil {
				return err
			}
			continue
		}
		if w.visit(ServiceSplitter, service, 1) != 0 {
			continue
		}
		from = w.through(from, splitter)
		for _, to := range read[Splitter](w.entryView, ServiceSplitter, service).Splits {
			to.Service = cmp.Or(to.Service, service)
			if !strings.EqualFold(to.Service, service) {
				queue = append(queue, target{to.Service, to.ServiceSubset, from})
			} else if err := w.resolve(service, to.ServiceSubset, from); err != nil {
				return err
			}
		}
	}
	return nil
}

// resolve checks a service's resolver and follows its redirects.
func (w *chainValidator) resolve(service, subset string, from referrer) error {
	w.paths++
	var path []string
	for {
		if err := w.checkProtocol(service, from); err != nil {
			return err
		}
		r := content[Resolver](w.entryView, ServiceResolver, service)
		if r == nil {
			r = &Resolver{}
		}
		if r.lacksSubset(subset) {
			return errNoSubset(from.last, service, subset)
		}
		if resolver := w.find(ServiceResolver, service); resolver != nil {
			from = w.through(from, resolver)
		}
		if err := w.failover(service, subset, r, from); err != nil {
			return err
		}
		path = append(path, strings.ToLower(service))
		switch w.visit(ServiceResolver, service, w.paths) {
		case 0:
		case w.paths:
			return invalidf("detected circular resolver redirect: [%s]", strings.Join(path, " -> "))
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
func (w *chainValidator) failover(service, subset string, r *Resolver, from referrer) error {
	reached := cmp.Or(subset, r.DefaultSubset)
	if _, ok := r.Failover[reached]; !ok || w.version0 {
		reached = wildcard
	}
	if r.Redirect != nil || len(r.Failover) == 0 || w.visit("failover/"+reached, service, 1) != 0 {
		return nil
	}
	names := []string{reached}
	if w.version0 {
		names = sortedKeys(r.Failover)
	}
	for _, name := range names {
		f := r.Failover[name]
		if f.Service != "" && (w.strict || len(f.Datacenters) == 0) {
			if err := w.failoverTarget(f.Service, f.ServiceSubset, from); err != nil {
				return err
			}
		}
		for _, t := range f.Targets {
			if !w.strict || t == nil || t.Peer != "" {
				continue
			}
			if err := w.failoverTarget(cmp.Or(t.Service, service), t.ServiceSubset, from); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *chainValidator) failoverTarget(service, subset string, from referrer) error {
	if err := w.checkProtocol(service, from); err != nil {
		return err
	}
	if to := content[Resolver](w.entryView, ServiceResolver, service); subset != "" && (to == nil || to.lacksSubset(subset)) {
		return errNoSubset(from.last, service, subset)
	}
	return nil
}

// lacksSubset reports whether a subset is undefined. A resolver that redirects accepts any subset.
func (r *Resolver) lacksSubset(subset string) bool { return r.Redirect == nil && !r.HasSubset(subset) }

func (w *chainValidator) checkProtocol(service string, from referrer) error {
	if p := w.entryView.protocol(service); p != w.protocol {
		err := invalidf("discovery chain %q uses inconsistent protocols; service %q has %q which is not %q", w.service, service, p, w.protocol)
		remedy := fmt.Sprintf("set the same Protocol in service-defaults entries named %q and %q", w.service, service)
		return &conflict{err, from.own, ServiceDefaults, remedy}
	}
	return nil
}
