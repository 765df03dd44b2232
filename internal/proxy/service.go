package proxy

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/sys/socket"
)

// Kind is the service kind of a proxy registration.
const Kind = "connect-proxy"

// Service is a proxy registration, as the agent's API returns it. Without a port there is no public listener.
type Service struct {
	ID, Kind, Address string
	Port              int
	Proxy             Settings
}

// Settings is the proxy block of a registration.
type Settings struct {
	DestinationServiceName, DestinationServiceID string
	LocalServiceAddress, LocalServiceSocketPath  string
	LocalServicePort                             int
	Mode                                         string
	MeshGateway                                  gatewayMode
	Upstreams                                    []Upstream
	AccessLogs                                   catalog.AccessLogs
	EnvoyExtensions                              []extension
	Expose                                       struct {
		Checks bool
		Paths  []struct{}
	}
	Config proxyConfig
}

// PreparedQuery is the DestinationType of an upstream that names a prepared query.
const PreparedQuery = "prepared_query"

// Upstream is a destination that the proxy makes available on a local port or socket.
type Upstream struct {
	DestinationType, DestinationName, DestinationPeer, Datacenter string
	LocalBindAddress, LocalBindSocketPath, LocalBindSocketMode    string
	LocalBindPort                                                 int
	MeshGateway                                                   gatewayMode
	Config                                                        upstreamConfig
}

type gatewayMode struct{ Mode string }

func serviceQuery(id string) query[Service] {
	params := url.Values{"access-logs": {""}, "envoy-extensions": {""}}
	return query[Service]{path: "/v1/agent/service/" + id, params: params, prepare: func(_ context.Context, s *Service) error {
		if s.Kind != Kind {
			return fmt.Errorf("service %q is not a %s: use -sidecar-for to run its sidecar", id, Kind)
		}
		return nil
	}}
}

type extension struct {
	Name      string
	Required  bool
	Arguments map[string]any
}

// direction returns the traffic that is denied because of an extension.
func (x extension) direction() string {
	if x.Name == "builtin/ext-authz" { // it guards the public listener, whatever ListenerType says
		return "inbound"
	}
	for key, value := range x.Arguments {
		if strings.HasPrefix(strings.ToLower(key), "listener") && value == "outbound" {
			return "outbound"
		}
	}
	return "inbound"
}

// checkExtensions fails if an Envoy extension could restrict traffic in a direction, "inbound" or "outbound".
func checkExtensions(extensions []extension, direction string) error {
	for _, x := range extensions {
		if x.direction() == direction && (x.Required || x.Name != "builtin/otel-access-logging") {
			return needsEnvoy("the extension " + x.Name)
		}
	}
	return nil
}

func needsEnvoy(setting string) error {
	return fmt.Errorf("the built-in proxy cannot enforce %s: remove it or use Envoy", setting)
}

// An address is a TCP address or the path of a Unix socket.
type address struct {
	network, name string
	mode          string // octal permissions of a socket to create
}

func tcpAddress(host string, port int) address {
	return address{network: "tcp", name: net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(port))}
}

func (a address) dial(ctx context.Context, d *socket.Dialer) (net.Conn, error) {
	return d.DialContext(ctx, a.network, a.name)
}

func (s *Settings) localConnectTimeout() time.Duration {
	return cmp.Or(milliseconds(s.Config.LocalConnectTimeoutMs), defaultLocalConnectTimeout)
}

func (s *Settings) localAddress() address {
	switch {
	case s.Config.LocalServiceAddress != "":
		return address{network: "tcp", name: s.Config.LocalServiceAddress}
	case s.LocalServiceSocketPath != "":
		return address{network: "unix", name: s.LocalServiceSocketPath}
	}
	return tcpAddress(cmp.Or(s.LocalServiceAddress, "127.0.0.1"), s.LocalServicePort)
}

func (u *Upstream) bindAddress() (addr address, ok bool) {
	if u.LocalBindSocketPath != "" {
		return address{"unix", u.LocalBindSocketPath, u.LocalBindSocketMode}, true
	}
	return tcpAddress(cmp.Or(u.LocalBindAddress, "127.0.0.1"), u.LocalBindPort), u.LocalBindPort != 0
}
