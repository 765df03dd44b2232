package envoy

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// address is a host and port, or the path of a Unix socket.
type address struct {
	host   string
	port   int
	socket string
}

func (a address) String() string {
	return cmp.Or(a.socket, net.JoinHostPort(a.host, strconv.Itoa(a.port)))
}

func (a address) config() object {
	if a.socket != "" {
		return object{"pipe": object{"path": a.socket}}
	}
	return object{"socket_address": object{"address": a.host, "port_value": a.port}}
}

func parseAddress(text string) (address, error) {
	host, portText, err := net.SplitHostPort(text)
	if err != nil {
		return address{}, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return address{}, fmt.Errorf("address %s: invalid port", text)
	}
	return address{host: host, port: int(port)}, nil
}

// resolveAddress replaces a host name by an IP address, preferably IPv4, as Envoy's static configuration requires.
func resolveAddress(ctx context.Context, text string) (address, error) {
	a, err := parseAddress(text)
	if err != nil {
		return a, err
	}
	if a.host == "" || a.host == "localhost" {
		a.host = loopback
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", a.host)
	if err != nil {
		return a, err
	}
	first := max(0, slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Unmap().Is4() }))
	a.host = ips[first].Unmap().String()
	return a, nil
}

const loopback = "127.0.0.1"
