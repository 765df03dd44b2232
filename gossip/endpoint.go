package gossip

import (
	"errors"
	"net/netip"
	"strings"
)

var errLocalAddress = errors.New("a server of this datacenter has the same address, and no mesh gateway of the member's datacenter is known")

// An endpoint is a gossip address in a datacenter. Datacenters that federate through mesh gateways may use the same addresses.
//
// The feature can take effect while the pool runs. Tables therefore hold each endpoint both with and without its datacenter, and
// keyOf chooses the form to look up.
type endpoint struct {
	datacenter string // empty matches any
	addr       netip.AddrPort
}

// keys returns the keys under which tables hold e.
func (e endpoint) keys() [2]endpoint { return [2]endpoint{e, {addr: e.addr}} }

func (e endpoint) matches(key endpoint) bool { return key == e || key == endpoint{addr: e.addr} }

// splitName splits the name of a WAN member. The datacenter is empty if the name has none.
func splitName(name string) (node, datacenter string) {
	i := strings.LastIndexByte(name, '.')
	if i < 0 {
		return name, ""
	}
	return name[:i], name[i+1:]
}

// addressing maps a name and an address, which are all that memberlist passes to its transport, to an endpoint.
type addressing struct {
	datacenter string            // of this agent
	gateways   *GatewayTransport // may be nil
}

func (a addressing) gatewaysInEffect() bool { return a.gateways != nil && a.gateways.InEffect() }

// serves reports whether a datacenter is reached through mesh gateways.
func (a addressing) serves(datacenter string) bool {
	return datacenter != "" && datacenter != a.datacenter && a.gatewaysInEffect() && a.gateways.Serves(datacenter)
}

// endpointOf returns a member's endpoint. An address without a name, as in a join, is taken to be in the local network.
func (a addressing) endpointOf(name string, addr netip.AddrPort) endpoint {
	if _, datacenter := splitName(name); datacenter != "" {
		return endpoint{datacenter, addr}
	}
	return endpoint{a.datacenter, addr}
}

// keyOf returns the key to look a member up by. It has a datacenter only while gateway federation is in effect.
func (a addressing) keyOf(name string, addr netip.AddrPort) endpoint {
	if !a.gatewaysInEffect() {
		return endpoint{addr: addr}
	}
	return a.endpointOf(name, addr)
}

// checkDestination fails if nothing may be sent to key. It runs for every packet and takes no lock.
func (a *admission) checkDestination(key endpoint) error {
	switch {
	case a.isIsolated(key):
		return errForeignCluster
	case a.excluded.blocks(key):
		return errExcluded
	case key.datacenter == "" || key.datacenter == a.datacenter:
		return nil
	}
	if routes := a.routes.Load(); routes != nil && routes.local[key.addr] && !a.serves(key.datacenter) {
		return errLocalAddress
	}
	return nil
}
