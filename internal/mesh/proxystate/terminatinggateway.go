package proxystate

import (
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/serviceconfig"
)

// A LinkedService is a service or destination that a terminating gateway represents in the mesh.
type LinkedService struct {
	GatewayService
	Link       *catalog.GatewayService
	Central    *serviceconfig.Resolved
	Leaf       *ca.Leaf
	Intentions []*configentry.Intention
	Callers    PeerCallers
}

// buildTerminatingGateway leaves out the services for which the registration's or the stream's token cannot get a certificate.
func buildTerminatingGateway(b *builder) {
	for _, link := range b.gatewayServices() {
		if link.GatewayKind != catalog.TerminatingGateway {
			continue
		}
		name := link.Service.Name
		if !b.stream.Allow(acl.Service, name, acl.Write) {
			b.DeniedServices = append(b.DeniedServices, name)
			continue
		}
		s := LinkedService{
			GatewayService: b.gatewayService(EndpointKey{Datacenter: b.Datacenter, Service: name}),
			Link:           link,
			Central:        query(b, serviceconfig.Query, serviceconfig.Request{Service: name}, fromJSON[*serviceconfig.Resolved]).optional(),
			Leaf:           b.leaf(name).optional(),
			Intentions:     b.intentions(name),
			Callers:        b.peerCallers(name),
		}
		if s.Leaf == nil || s.Central == nil {
			continue
		}
		b.LinkedServices = append(b.LinkedServices, s)
		if slices.ContainsFunc(s.Intentions, requiresJWT) {
			b.JWTProviders = b.jwtProviders(b.Service.Service)
		}
	}
}

func requiresJWT(i *configentry.Intention) bool {
	return i.JWT != nil || slices.ContainsFunc(i.Permissions, func(p *configentry.Permission) bool { return p.JWT != nil })
}
