package config

import (
	"io/fs"
	"os/user"
	"strconv"
	"strings"
)

// Network configures bind addresses, advertise addresses and ports. Addresses may be go-sockaddr templates such as {{
// GetPrivateIP }}, which are resolved when the configuration is loaded.
type Network struct {
	Bind           string            `config:"bind_addr"`               // bind address for gossip and server RPC; 0.0.0.0 and :: both listen on IPv4 and IPv6
	Advertise      string            `config:"advertise_addr"`          // address advertised in this datacenter; defaults to bind_addr or the host's private address
	AdvertiseV4    string            `config:"advertise_addr_ipv4"`     // IPv4 address advertised in this datacenter
	AdvertiseV6    string            `config:"advertise_addr_ipv6"`     // IPv6 address advertised in this datacenter
	AdvertiseWAN   string            `config:"advertise_addr_wan"`      // address advertised to other datacenters; defaults to advertise_addr
	AdvertiseWANV4 string            `config:"advertise_addr_wan_ipv4"` // IPv4 address advertised to other datacenters
	AdvertiseWANV6 string            `config:"advertise_addr_wan_ipv6"` // IPv6 address advertised to other datacenters
	Client         string            `config:"client_addr"`             // bind addresses for HTTP, DNS and gRPC, separated by spaces
	SerfLAN        string            `config:"serf_lan"`                // bind address for LAN gossip; defaults to bind_addr
	SerfWAN        string            `config:"serf_wan"`                // bind address for WAN gossip; defaults to bind_addr
	Addresses      Addresses         `config:"addresses"`
	Ports          Ports             `config:"ports"`
	Tagged         map[string]string `config:"tagged_addresses"`                              // additional addresses of this node in the catalog
	TranslateWAN   bool              `config:"translate_wan_addrs" debug:"TranslateWANAddrs"` // return WAN addresses for nodes in remote datacenters
	Sockets        Sockets           `config:"unix_sockets"`
	Endpoints      Endpoints         `config:"-"` // resolved from the keys above
}

// Addresses override client_addr for individual listeners. Each is a space-separated list.
type Addresses struct {
	DNS     string `config:"dns"`      // bind addresses for DNS
	HTTP    string `config:"http"`     // bind addresses for HTTP, or unix://PATH
	HTTPS   string `config:"https"`    // bind addresses for HTTPS, or unix://PATH
	GRPC    string `config:"grpc"`     // bind addresses for gRPC, or unix://PATH
	GRPCTLS string `config:"grpc_tls"` // bind addresses for gRPC over TLS, or unix://PATH
}

// Ports are the agent's ports; -1 turns a listener off.
type Ports struct {
	DNS        int `config:"dns" debug:"DNSPort"`                            // port for DNS, TCP and UDP
	HTTP       int `config:"http" debug:"HTTPPort"`                          // port for HTTP
	HTTPS      int `config:"https" debug:"HTTPSPort"`                        // port for HTTPS
	SerfLAN    int `config:"serf_lan" debug:"SerfPortLAN"`                   // port for LAN gossip, TCP and UDP
	SerfWAN    int `config:"serf_wan" debug:"SerfPortWAN"`                   // port for WAN gossip, TCP and UDP
	Server     int `config:"server" debug:"ServerPort"`                      // port for RPC and Raft on servers
	GRPC       int `config:"grpc" debug:"GRPCPort"`                          // port for gRPC
	GRPCTLS    int `config:"grpc_tls" debug:"GRPCTLSPort"`                   // port for gRPC over TLS; defaults to 8503 on servers, off on clients
	ProxyMin   int `config:"proxy_min_port"`                                 // ignored; there are no managed proxies
	ProxyMax   int `config:"proxy_max_port"`                                 // ignored; there are no managed proxies
	SidecarMin int `config:"sidecar_min_port" debug:"ConnectSidecarMinPort"` // first port given to a sidecar proxy
	SidecarMax int `config:"sidecar_max_port" debug:"ConnectSidecarMaxPort"` // last port given to a sidecar proxy
	ExposeMin  int `config:"expose_min_port" debug:"ExposeMinPort"`          // first port given to an exposed check
	ExposeMax  int `config:"expose_max_port" debug:"ExposeMaxPort"`          // last port given to an exposed check
}

// Sockets configures the owner and mode of Unix sockets.
type Sockets struct {
	Group string `config:"group" debug:"UnixSocketGroup"` // group of sockets, by name or number
	Mode  string `config:"mode" debug:"UnixSocketMode"`   // mode of sockets, in octal
	User  string `config:"user" debug:"UnixSocketUser"`   // owner of sockets, by name or number

	Permissions fs.FileMode `config:"-"` // Mode, parsed; 0 keeps the system default
}

func defaultNetwork() Network {
	return Network{
		Bind: "0.0.0.0", Client: "127.0.0.1",
		Ports: Ports{
			DNS: 8600, HTTP: 8500, HTTPS: -1, SerfLAN: 8301, SerfWAN: 8302, Server: 8300, GRPC: -1, GRPCTLS: -1,
			ProxyMin: 20000, ProxyMax: 20255, SidecarMin: 21000, SidecarMax: 21255, ExposeMin: 21500, ExposeMax: 21755,
		},
	}
}

// complete sets the port defaults that differ between servers and clients, and validates ports and sockets.
func (n *Network) complete(r *report, server bool) {
	if server && !r.isSet("ports.grpc_tls") {
		n.Ports.GRPCTLS = 8503
	}
	if !server && n.Ports.Server <= 0 {
		n.Ports.Server = defaultNetwork().Ports.Server
		r.warnKey("ports.server", "is ignored: a client does not listen on it")
	}
	n.Ports.check(r)
	sockets := strings.Contains(n.Addresses.HTTP, "unix://") || strings.Contains(n.Addresses.HTTPS, "unix://")
	r.ifUsed(sockets, "the agent listens on no Unix socket", n.Sockets.check)
}

func (p *Ports) check(r *report) {
	for _, port := range p.listeners() {
		if *port.number <= 0 {
			*port.number = -1
		}
	}
	ranges := []struct {
		name     string
		min, max int
	}{
		{"sidecar", p.SidecarMin, p.SidecarMax}, {"expose", p.ExposeMin, p.ExposeMax},
	}
	for _, port := range p.listeners() {
		if *port.number > 65535 {
			r.reject("ports."+port.name, "is %d, but must be 65535 or less", *port.number)
		}
	}
	for _, g := range ranges {
		if g.min > g.max || g.max > 65535 {
			r.reject("ports."+g.name+"_min_port", "%d to %d is not a range of ports", g.min, g.max)
		}
	}
	for _, port := range p.listeners() {
		if *port.number == -1 && port.required {
			r.reject("ports."+port.name, "must be a port: this listener cannot be disabled")
		}
	}
}

// A listenerPort describes one listener's port for validation.
type listenerPort struct {
	name     string
	number   *int
	required bool
}

func (p *Ports) listeners() []listenerPort {
	return []listenerPort{
		{"dns", &p.DNS, false}, {"http", &p.HTTP, false}, {"https", &p.HTTPS, false}, {"grpc", &p.GRPC, false},
		{"grpc_tls", &p.GRPCTLS, false}, {"serf_lan", &p.SerfLAN, true}, {"serf_wan", &p.SerfWAN, false}, {"server", &p.Server, true},
	}
}

func (s *Sockets) check(r *report) {
	if s.Mode != "" {
		mode, err := strconv.ParseUint(s.Mode, 8, 32)
		if err != nil || mode > 0o7777 {
			r.reject("unix_sockets.mode", "is %q, but must be octal digits such as \"0660\"", s.Mode)
		}
		s.Permissions = fs.FileMode(mode).Perm()
	}
	if _, err := strconv.Atoi(s.User); s.User != "" && err != nil {
		if _, err := user.Lookup(s.User); err != nil {
			r.reject("unix_sockets.user", "there is no user %q", s.User)
		}
	}
	if _, err := strconv.Atoi(s.Group); s.Group != "" && err != nil {
		if _, err := user.LookupGroup(s.Group); err != nil {
			r.reject("unix_sockets.group", "there is no group %q", s.Group)
		}
	}
}
