package proxy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"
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
	EnvoyExtensions                              []extension
	Expose                                       struct {
		Checks bool
		Paths  []struct{}
	}
	Config struct {
		BindAddress         string `json:"bind_address"`
		BindPort            number `json:"bind_port"`
		LocalServiceAddress string `json:"local_service_address"`
		LocalConnectTimeout number `json:"local_connect_timeout_ms"`
		HandshakeTimeout    number `json:"handshake_timeout_ms"`
		MaxConnections      number `json:"max_inbound_connections"`
		EnvoyListener       string `json:"envoy_public_listener_json"`
		EnvoyCluster        string `json:"envoy_local_cluster_json"`
	}
}

// PreparedQuery is the DestinationType of an upstream that names a prepared query.
const PreparedQuery = "prepared_query"

// Upstream is a destination that the proxy makes available on a local port or socket.
type Upstream struct {
	DestinationType, DestinationName, DestinationPeer, Datacenter string
	LocalBindAddress, LocalBindSocketPath, LocalBindSocketMode    string
	LocalBindPort                                                 int
	MeshGateway                                                   gatewayMode
	Config                                                        struct {
		ConnectTimeout number `json:"connect_timeout_ms"`
		Limits         limits
		EnvoyListener  string `json:"envoy_listener_json"`
		EnvoyCluster   string `json:"envoy_cluster_json"`
	}
}

type gatewayMode struct{ Mode string }

func serviceQuery(id string) query[Service] {
	return query[Service]{path: "/v1/agent/service/" + id, params: url.Values{"envoy-extensions": {""}}, prepare: func(_ context.Context, s *Service) error {
		if s.Kind != Kind {
			return fmt.Errorf("service %q is not a %s: use -sidecar-for to run its sidecar", id, Kind)
		}
		return nil
	}}
}

// A number is an integer in an opaque config map, where it may be quoted.
type number int

// UnmarshalJSON accepts a number, a numeric string or null.
func (n *number) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	v, err := strconv.ParseUint(strings.Trim(string(text), `"`), 10, 32)
	if err != nil {
		return fmt.Errorf("proxy config value %s is not a non-negative integer", text)
	}
	*n = number(v)
	return nil
}

func (n number) milliseconds() time.Duration { return time.Duration(n) * time.Millisecond }

type limits struct{ maxConnections number }

// UnmarshalJSON accepts the spellings of registrations and config entries, and the list that an HCL block becomes.
func (l *limits) UnmarshalJSON(text []byte) error {
	if text[0] != '[' {
		text = fmt.Appendf(nil, "[%s]", text)
	}
	var blocks []struct {
		Registered number `json:"max_connections"`
		Central    number `json:"MaxConnections"`
	}
	err := json.Unmarshal(text, &blocks)
	for _, b := range blocks {
		l.maxConnections = cmp.Or(b.Registered, b.Central)
	}
	return err
}

type extension struct {
	Name      string
	Required  bool
	Arguments map[string]any
}

// checkExtensions fails if an Envoy extension could restrict traffic in a direction, "inbound" or "outbound".
func checkExtensions(extensions []extension, direction string) error {
	for _, x := range extensions {
		applies := "inbound"
		for key, value := range x.Arguments {
			if strings.HasPrefix(strings.ToLower(key), "listener") && value == "outbound" {
				applies = "outbound"
			}
		}
		if applies == direction && (x.Required || x.Name != "builtin/otel-access-logging") {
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
	return address{network: "tcp", name: net.JoinHostPort(host, strconv.Itoa(port))}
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
