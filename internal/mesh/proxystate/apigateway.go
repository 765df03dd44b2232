package proxystate

import (
	"cmp"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

// APIGateway is the state of an API gateway.
type APIGateway struct {
	Listeners []APIListener
	Backends  map[string]*Upstream // by service name; nil if the discovery chain is unavailable
}

// An APIListener is a listener with its certificates and bound routes.
type APIListener struct {
	configentry.APIListener
	Certificates []APICertificate
	HTTPRoutes   []*configentry.HTTPRoutes
	TCPRoutes    []*configentry.TCPRoutes
}

// An APICertificate is a certificate entry. Inline and File are both nil if it is missing or unreadable.
type APICertificate struct {
	Name   string
	Inline *configentry.Certificate
	File   *configentry.CertificateFile
}

func buildAPIGateway(b *builder) {
	name := b.Service.Service
	b.Leaf = b.leaf(name).required()
	spec := entry[configentry.Gateway](b, configentry.APIGateway, name).required()
	bound := entry[configentry.BoundGateway](b, configentry.BoundAPIGateway, name).required()
	if spec == nil || bound == nil {
		return
	}
	b.API.Backends = map[string]*Upstream{}
	for _, l := range spec.Listeners {
		listener := APIListener{APIListener: l}
		for _, ref := range l.TLS.Certificates { // not from the bound entry, which omits missing ones
			listener.Certificates = append(listener.Certificates, b.apiCertificate(ref))
		}
		if i := slices.IndexFunc(bound.Listeners, func(b configentry.BoundListener) bool { return b.Name == l.Name }); i >= 0 {
			b.apiRoutes(&listener, bound.Listeners[i].Routes)
		}
		b.API.Listeners = append(b.API.Listeners, listener)
	}
}

func (b *builder) apiCertificate(ref configentry.Reference) APICertificate {
	if ref.Kind == configentry.FileCertificate {
		return APICertificate{Name: ref.Name, File: entry[configentry.CertificateFile](b, ref.Kind, ref.Name).optional()}
	}
	return APICertificate{Name: ref.Name, Inline: entry[configentry.Certificate](b, configentry.InlineCertificate, ref.Name).optional()}
}

func (b *builder) apiRoutes(l *APIListener, refs []configentry.Reference) {
	// A binding lags behind its route. New rules must not be served on a listener that the route has left.
	attached := func(parent configentry.Reference) bool {
		return strings.EqualFold(parent.Name, b.Service.Service) && cmp.Or(parent.SectionName, l.Name) == l.Name
	}
	var services []string
	for _, ref := range refs {
		switch {
		case ref.Kind == configentry.HTTPRoute && l.Protocol == "http":
			if r := entry[configentry.HTTPRoutes](b, ref.Kind, ref.Name).optional(); r != nil && slices.ContainsFunc(r.Parents, attached) {
				l.HTTPRoutes, services = append(l.HTTPRoutes, r), append(services, r.ServiceNames()...)
			}
		case ref.Kind == configentry.TCPRoute && l.Protocol == "tcp":
			if r := entry[configentry.TCPRoutes](b, ref.Kind, ref.Name).optional(); r != nil && slices.ContainsFunc(r.Parents, attached) {
				l.TCPRoutes, services = append(l.TCPRoutes, r), append(services, r.ServiceNames()...)
			}
		}
	}
	for _, service := range services {
		b.API.Backends[service] = b.upstream(catalog.Upstream{DestinationName: service})
	}
}
