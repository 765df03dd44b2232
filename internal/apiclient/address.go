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

// ImpliesTLS reports whether the address has no scheme, and names a usual HTTPS port. A first request in plaintext would expose the
// token there. Clusters on one host also use 8501 for plain HTTP, so only port 443 counts without a TLS setting.
func (c Config) ImpliesTLS() bool {
	if strings.Contains(c.Address, "://") {
		return false
	}
	hostPort, _, _ := strings.Cut(c.Address, "/")
	_, port, _ := net.SplitHostPort(BracketIPv6(hostPort))
	return port == "443" || (c.TLS != TLS{} && (port == "8443" || port == "8501"))
}
