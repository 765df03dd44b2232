package preflight

import (
	"fmt"
	"net/netip"
	"slices"

	"lictor/agent/config"
)

// These predicates inspect the addresses that the agent advertises.

const anyIPv4 = "0.0.0.0"

func isOpenOnPublicAddress(k *Cluster) bool {
	s := k.running
	address, _ := netip.ParseAddr(s.AdvertiseAddrLAN) // an invalid one is not public
	protected := k.encrypted && (k.deniesByACLs() || s.TLS.InternalRPC.VerifyIncoming)
	return s.ServerMode && s.BindAddr == anyIPv4 && config.IsInternetAddr(address) && !protected
}

// gossipsOpenlyOnPublicAddress takes this agent's address as a sign that other hosts of its datacenter have a public one.
func gossipsOpenlyOnPublicAddress(k *Cluster) ([]string, error) {
	address, _ := netip.ParseAddr(k.running.AdvertiseAddrLAN) // an invalid one is not public
	if config.IsInternetAddr(address) && !k.encrypted {
		return nil, errUndecided
	}
	return nil, nil
}

// advertisesFamilyKey finds the keys for one IP version that took the place of a specific bind_addr.
func advertisesFamilyKey(k *Cluster) ([]string, error) {
	if k.Files == nil {
		s := k.running
		bind, err := netip.ParseAddr(s.BindAddr)
		if err != nil || bind.IsUnspecified() || (s.AdvertiseAddrLAN == s.BindAddr && s.AdvertiseAddrWAN == s.BindAddr) {
			return nil, nil
		}
		return nil, fmt.Errorf("the agent %q does not show which key sets its advertised address: pass its configuration with -config-dir", k.Node)
	}
	n := k.Files.Config.Network
	if n.Endpoints.Bind.IsUnspecified() {
		return nil, nil
	}
	suffix, lan, wan := "_ipv4", n.AdvertiseV4, n.AdvertiseWANV4
	if !n.Endpoints.Bind.Is4() {
		suffix, lan, wan = "_ipv6", n.AdvertiseV6, n.AdvertiseWANV6
	}
	isDropped := func(text string, advertised netip.Addr) bool {
		address, err := netip.ParseAddr(text)
		return err == nil && address != advertised
	}
	return slices.Concat(
		foundIf(n.Advertise == "" && isDropped(lan, n.Endpoints.Advertise), "advertise_addr%s = %q without advertise_addr", suffix, lan),
		foundIf(n.AdvertiseWAN == "" && isDropped(wan, n.Endpoints.AdvertiseWAN), "advertise_addr_wan%s = %q without advertise_addr_wan", suffix, wan),
	), nil
}

func leavesLoopbackForIPv6(k *Cluster) ([]string, error) {
	if k.running.BindAddr != anyIPv4 || k.running.AdvertiseAddrLAN != "127.0.0.1" {
		return nil, nil
	}
	if k.Files == nil {
		return nil, errUndecided
	}
	n := k.Files.Config.Network
	return foundIf(n.Advertise == "" && n.Endpoints.Advertise.Is6(), "that the agent %q would advertise %s", k.Node, n.Endpoints.Advertise), nil
}
