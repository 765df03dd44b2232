package summary

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// GatewayDump serves GatewayDumpQuery.
func (s Service) GatewayDump(tx *state.Tx, az acl.Authorizer, q *GatewayRequest) (result acl.Listing[*GatewayTarget], index uint64, err error) {
	if err := acl.Require(az, acl.Service, q.Gateway, acl.Read); err != nil {
		return result, 0, err
	}
	links, index := s.Gateways.ServicesOf(tx, q.Gateway)
	for _, link := range links {
		if !link.Readable(tx, az) {
			result.Filtered = true
			continue
		}
		entries, at := catalog.ServiceEntries(tx, link.Service.Name)
		entries, filtered := Readable(az, entries)
		index, result.Filtered = max(index, at), result.Filtered || filtered
		if len(entries) > 0 || !filtered { // a service with only hidden instances must not look unregistered
			result.Rows = append(result.Rows, &GatewayTarget{Link: link, Entries: entries})
		}
	}
	return result, index, nil
}

// GatewayServices serves GatewayServicesQuery.
func (s Service) GatewayServices(tx *state.Tx, az acl.Authorizer, q *GatewayRequest) (Listing[*Summary], uint64, error) {
	dump, index, err := s.GatewayDump(tx, az, q)
	var result Listing[*Summary]
	result.Filtered = dump.Filtered
	var service *Summary
	for _, target := range dump.Rows { // a service has one row per listener
		if name := target.Link.Service.Name; service == nil || !strings.EqualFold(service.Name, name) {
			service = Of(name, target.Entries, false)
			result.revision.add(target.Entries)
			if q.InstanceHealth { // unlike the counts of checks, it includes the sidecars
				sidecars, at := catalog.ProxyEntries(tx, name)
				sidecars, filtered := Readable(az, sidecars)
				index, result.Filtered = max(index, at), result.Filtered || filtered
				service.InstanceHealth = Of(name, slices.Concat(target.Entries, sidecars), true).InstanceHealth
			}
			result.Rows = append(result.Rows, service)
		}
		for _, address := range s.ingressAddresses(target.Link) {
			if config := &service.GatewayConfig; !slices.Contains(config.Addresses, address) {
				config.Addresses = append(config.Addresses, address)
			}
		}
	}
	return result, index, err
}

// ingressAddresses lists the host:port pairs at which an ingress gateway serves a service.
func (s Service) ingressAddresses(link *catalog.GatewayService) (addresses []string) {
	if link.GatewayKind != catalog.IngressGateway {
		return nil
	}
	hosts := link.Hosts
	if len(hosts) == 0 {
		hosts = []string{link.Service.Name + ".ingress." + s.Datacenter + "." + strings.Trim(s.Domain, ".")}
	}
	for _, host := range hosts {
		if _, _, err := net.SplitHostPort(host); err != nil {
			host = net.JoinHostPort(host, strconv.Itoa(link.Port))
		}
		addresses = append(addresses, host)
	}
	return addresses
}

// MeshGateways serves MeshGatewaysQuery.
func (Service) MeshGateways(tx *state.Tx, az acl.Authorizer, _ *struct{}) ([]*catalog.Entry, uint64, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return nil, 0, err
	}
	entries, index := catalog.KindEntries(tx, catalog.MeshGatewayKind)
	return entries, index, nil
}
