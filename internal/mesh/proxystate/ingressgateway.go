package proxystate

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
)

// IngressGateway is the state of an ingress gateway.
type IngressGateway struct {
	TLS       configentry.GatewayTLS
	Defaults  *configentry.IngressDefaults
	Listeners []IngressListener
}

// An IngressListener is a listener with its wildcard expanded. It has at least one service.
type IngressListener struct {
	Port     int
	Protocol string
	TLS      *configentry.GatewayTLS
	Services []IngressService
}

// An IngressService is a service of a listener, with its discovery chain.
type IngressService struct {
	configentry.IngressService
	FromWildcard bool
	Upstream     *Upstream
}

func buildIngressGateway(b *builder) {
	spec := entry[configentry.Ingress](b, configentry.IngressGateway, b.Service.Service).required()
	if spec == nil {
		return
	}
	b.Ingress = IngressGateway{TLS: spec.TLS, Defaults: spec.Defaults}
	for _, l := range spec.Listeners {
		listener := IngressListener{Port: l.Port, Protocol: l.Protocol, TLS: l.TLS}
		for _, s := range b.expandWildcard(l) {
			if s.Upstream = b.upstream(catalog.Upstream{DestinationName: s.Name, Config: map[string]any{"protocol": l.Protocol}}); s.Upstream != nil {
				listener.Services = append(listener.Services, s)
			}
		}
		if len(listener.Services) > 0 {
			b.Ingress.Listeners = append(b.Ingress.Listeners, listener)
		}
	}
	b.Leaf = b.leaf(b.Service.Service).required()
	if names := ingressDNSNames(spec, b.Datacenter, b.watch.manager.DNSDomains); len(names) > 0 && b.Leaf != nil {
		b.Leaf = cmp.Or(b.leafWithNames(b.Leaf, names).optional(), b.Leaf) // the CA may refuse a name
	}
}

func (b *builder) gatewayServices() []*catalog.GatewayService {
	r := query(b, catalog.GatewayQuery, catalog.GatewayServices{Gateway: b.Service.Service}, rows)
	readable := func(s *catalog.GatewayService) bool { return b.canReadService(s.Service.Name) }
	return keepUnreadable(r, readable, func(a, b *catalog.GatewayService) int {
		return cmp.Or(cmp.Compare(a.Service.Name, b.Service.Name), cmp.Compare(a.Port, b.Port), cmp.Compare(a.GatewayKind, b.GatewayKind))
	}).required()
}

func (b *builder) expandWildcard(l configentry.Listener) (services []IngressService) {
	for _, s := range l.Services {
		if s.Name != "*" {
			services = append(services, IngressService{IngressService: s})
			continue
		}
		for _, row := range b.gatewayServices() {
			if row.GatewayKind == catalog.IngressGateway && row.FromWildcard && row.Port == l.Port {
				s.Name = row.Service.Name
				services = append(services, IngressService{IngressService: s, FromWildcard: true})
			}
		}
	}
	return services
}

// ingressDNSNames returns the DNS SANs of the gateway's certificate, or nil if no listener presents it.
func ingressDNSNames(spec *configentry.Ingress, datacenter string, domains []string) (names []string) {
	enabled := spec.TLS.Enabled
	for _, l := range spec.Listeners {
		enabled = enabled || l.TLS != nil && l.TLS.Enabled
		for _, s := range l.Services {
			names = append(names, ServerNames(s.Hosts)...)
		}
	}
	if !enabled {
		return nil
	}
	for _, domain := range domains {
		if domain != "" {
			names = append(names, "*.ingress."+domain, "*.ingress."+datacenter+"."+domain)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ServerNames converts the Hosts of an ingress service to TLS server names, which have no port and cannot be "*".
func ServerNames(hosts []string) (names []string) {
	for _, host := range hosts {
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		if host != "*" && !slices.Contains(names, host) {
			names = append(names, host)
		}
	}
	return names
}

// leafWithNames reads a certificate with the identity of base and DNS SANs. It is renewed when due, and when base gets a new root.
func (b *builder) leafWithNames(base *ca.Leaf, names []string) result[*ca.Leaf] {
	key := sourceKey{name: "ingress certificate", datacenter: b.Datacenter, args: fmt.Sprintf("%s %s %q", base.ServiceURI, base.Root, names)}
	return readWithToken[*ca.Leaf](b, key, func(header rpc.Header) feed { return b.watch.manager.namedLeafFeed(header, base, names) })
}

func (m *Manager) namedLeafFeed(header rpc.Header, base *ca.Leaf, names []string) feed {
	var leaf *ca.Leaf // like schedule, it outlasts a failed run
	var schedule ca.Schedule
	return func(ctx context.Context, publish func(any)) error {
		for {
			csr, privateKey, err := ca.NewLeafRequest(base.ServiceURI, names...)
			if err != nil {
				return rpc.Errorf(rpc.Invalid, "%v", err)
			}
			signed, err := ca.SignCSRMethod.Call(ctx, m.Caller, header, &ca.CSRRequest{CSR: csr})
			if err != nil {
				return err
			}
			pair, err := tls.X509KeyPair([]byte(signed.Chain), []byte(privateKey))
			if err != nil {
				return fmt.Errorf("parse signed certificate: %w", err)
			}
			if err := schedule.Accept(pair.Leaf.NotBefore, pair.Leaf.NotAfter); err != nil {
				m.Log.Warn("keeping the gateway's current certificate", "id", base.ServiceURI, "error", err)
			} else {
				leaf = &ca.Leaf{CertPEM: signed.Chain, PrivateKeyPEM: privateKey, Service: base.Service, ServiceURI: base.ServiceURI}
			}
			publish(leaf)
			if err := schedule.Wait(ctx); err != nil {
				return err
			}
		}
	}
}
