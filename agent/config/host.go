package config

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"time"
)

// A HostAddr is an IP address of one of the host's network interfaces.
type HostAddr struct {
	Addr       netip.Addr
	PrefixBits int // of its subnet
	Interface  string
	Down       bool
}

// localBridgeName matches the bridges that container and VM runtimes create for their guests.
var localBridgeName = regexp.MustCompile(`^((docker|podman|cni-podman|cni|virbr|lxcbr|lxdbr|incusbr)\d+|br-[0-9a-f]{12}|docker_gwbridge|nomad)$`)

// onLocalBridge reports whether the address is usually reachable only from this host and its guests.
func (h HostAddr) onLocalBridge() bool { return localBridgeName.MatchString(h.Interface) }

// external reports whether other hosts can usually reach the address now.
func (h HostAddr) external() bool { return !h.Down && !h.onLocalBridge() }

// virtualInterfaceName matches loopback and dummy interfaces.
var virtualInterfaceName = regexp.MustCompile(`^(lo|dummy|kube-ipvs)\d*$`)

// virtual reports whether the address may be one that several hosts share, as for anycast or direct server return.
func (h HostAddr) virtual() bool { return virtualInterfaceName.MatchString(h.Interface) }

// sharesSubnet reports whether a join target is an IP address in the address's subnet.
func (h HostAddr) sharesSubnet(target string) bool {
	addr, err := netip.ParseAddr(joinHost(target))
	return err == nil && netip.PrefixFrom(h.Addr, h.PrefixBits).Contains(addr)
}

// hostAddrs is the default of Options.Interfaces.
func hostAddrs() ([]HostAddr, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var all []HostAddr
	for _, i := range interfaces {
		addrs, err := i.Addrs()
		if err != nil {
			return nil, err
		}
		for _, a := range addrs {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil {
				all = append(all, HostAddr{Addr: prefix.Addr().Unmap(), PrefixBits: prefix.Bits(), Interface: i.Name, Down: i.Flags&net.FlagUp == 0})
			}
		}
	}
	return all, nil
}

// routeTimeout limits the DNS lookup of a join target. It allows for one name server that does not respond.
const routeTimeout = 7 * time.Second

// routeSource is the default of Options.Route. Connecting a UDP socket selects a route and sends nothing.
func routeSource(host string, v4 bool) netip.Addr {
	ctx, cancel := context.WithTimeout(context.Background(), routeTimeout)
	defer cancel()
	targets, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // a name that does not resolve has no route
	var source netip.Addr
	for _, target := range targets {
		conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(target.Unmap(), 8301)))
		if err != nil {
			continue
		}
		source = conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
		_ = conn.Close()
		if source.Is4() == v4 {
			break
		}
	}
	return source
}

// joinHost returns the host of a join target of the form [node/]host[:port].
func joinHost(target string) string {
	target = target[strings.LastIndex(target, "/")+1:]
	if host, _, err := net.SplitHostPort(target); err == nil {
		return host
	}
	return strings.Trim(target, "[]")
}
