package apiclient

import (
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// BracketIPv6 adds the brackets that "$HOST_IP:8500" lacks if the host is an IPv6 address. It returns any other text unchanged.
func BracketIPv6(hostPort string) string {
	colon := strings.LastIndexByte(hostPort, ':')
	if colon < 0 {
		return hostPort
	}
	host, port := hostPort[:colon], hostPort[colon+1:]
	_, hostErr := netip.ParseAddr(host)
	if _, portErr := strconv.ParseUint(port, 10, 16); hostErr != nil || portErr != nil {
		return hostPort
	}
	return net.JoinHostPort(host, port)
}
