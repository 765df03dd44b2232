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
	Addr      netip.Addr
	Interface string
	Down      bool
}

// localBridgeName matches the bridges that container and VM runtimes create for their guests.
var localBridgeName = regexp.MustCompile(`^((docker|podman|cni-podman|cni|virbr|lxcbr|lxdbr|incusbr)\d+|br-[0-9a-f]{12}|docker_gwbridge|nomad)$`)

// onLocalBridge reports whether the address is usually reachable only from this host and its guests.
func (h HostAddr) onLocalBridge() bool { return localBridgeName.MatchString(h.Interface) }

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
				all = append(all, HostAddr{Addr: prefix.Addr().Unmap(), Interface: i.Name, Down: i.Flags&net.FlagUp == 0})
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
