package envoy

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/go-sockaddr/template"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/federationstate"
)

const (
	ingressGateway     = "ingress-gateway"
	apiGateway         = "api-gateway"
	defaultGatewayPort = 8443
)

type gatewayFlags struct {
	kind                          string // a service kind once check has run
	name, deregisterAfter         string
	mesh, register, exposeServers bool
	lan, wan                      gatewayAddress
	bind                          map[string]gatewayAddress
}

func (g *gatewayFlags) declare(fs *flag.FlagSet) {
	g.lan.Port, g.bind = defaultGatewayPort, map[string]gatewayAddress{}
	fs.StringVar(&g.kind, "gateway", "", "Run a gateway of this `kind`: api, ingress, mesh or terminating.")
	fs.BoolVar(&g.mesh, "mesh-gateway", false, "Deprecated form of -gateway=mesh.")
	fs.BoolVar(&g.register, "register", false, "Register the gateway with the agent first.")
	fs.StringVar(&g.name, "service", "", "Service `name` of the gateway. Default: its kind, such as mesh-gateway.")
	fs.StringVar(&g.deregisterAfter, "deregister-after-critical", "6h", "Deregister the gateway after its health check has failed for this `duration`.")
	fs.BoolVar(&g.exposeServers, "expose-servers", false, "Route to the servers, for WAN federation through mesh gateways. Requires -gateway=mesh and -register.")
	fs.Func("address", "LAN `address` of the gateway: host:port or a go-sockaddr template. Default: the node's address and port 8443.", g.lan.parse)
	fs.Func("wan-address", "WAN `address` of the gateway, in the format of -address.", g.wan.parse)
	fs.Func("bind-address", "Listen on `name=host:port` instead of the gateway's address. May be repeated.", func(text string) error {
		name, value, _ := strings.Cut(text, "=")
		if name == "" || value == "" {
			return errors.New("expected name=host:port")
		}
		var a gatewayAddress
		err := a.parse(value)
		g.bind[name] = a
		return err
	})
}

func (g *gatewayFlags) check() error {
	if g.mesh {
		if g.kind != "" && g.kind != "mesh" {
			return cli.Failf("-mesh-gateway cannot be used with -gateway=%s", g.kind)
		}
		g.kind = "mesh"
	}
	switch {
	case g.exposeServers && (g.kind != "mesh" || !g.register):
		return cli.Failf("-expose-servers requires -gateway=mesh and -register")
	case g.kind == "" && g.register:
		return cli.Failf("-register requires -gateway")
	case g.kind == "":
		return nil
	case !slices.Contains([]string{"api", "ingress", "mesh", "terminating"}, g.kind):
		return cli.Failf("Gateway must be one of: api, terminating, mesh, or ingress")
	}
	g.kind += "-gateway"
	return nil
}

// registerService registers the gateway and returns its ID, which defaults to its name.
func (g *gatewayFlags) registerService(ctx context.Context, cl *apiclient.Client, id string) (string, error) {
	name := cmp.Or(g.name, g.kind)
	id = cmp.Or(id, name)
	tagged := map[string]gatewayAddress{}
	for tag, a := range map[string]gatewayAddress{"lan": g.lan, "wan": g.wan} {
		if a.Address != "" {
			tagged[tag] = a
		}
	}
	definition := object{"Kind": g.kind, "ID": id, "Name": name, "Address": g.lan.Address, "Port": g.lan.Port, "TaggedAddresses": tagged}
	if g.exposeServers {
		definition["Meta"] = object{federationstate.ExposeMeta: "1"}
	}
	switch {
	case len(g.bind) > 0:
		definition["Proxy"] = object{"Config": object{"envoy_gateway_no_default_bind": true, "envoy_gateway_bind_addresses": g.bind}}
	case g.lan.isLocal() && g.wan.isLocal():
		definition["Proxy"] = object{"Config": object{"envoy_gateway_no_default_bind": true, "envoy_gateway_bind_tagged_addresses": true}}
	case g.lan.Address != "" && !g.lan.isLocal():
		return "", cli.Failf("Envoy cannot listen on %s, which is not an IP address of this host. Change -address or add -bind-address", g.lan.Address)
	}
	if g.kind != apiGateway { // An API gateway does not listen on its registered port.
		definition["Check"] = object{"Name": g.kind + " listening", "TCP": g.lan.dialAddress(), "Interval": "10s", "DeregisterCriticalServiceAfter": g.deregisterAfter}
	}
	if err := cl.Put(ctx, "/v1/agent/service/register", nil, definition); err != nil {
		return "", cli.Failf("Error registering service %q: %w", name, err)
	}
	return id, nil
}

// gatewayAddress has the JSON form of a tagged address.
type gatewayAddress struct {
	Address string
	Port    int
}

func (a *gatewayAddress) parse(text string) error {
	text, err := template.Parse(text)
	if err != nil {
		return err
	}
	if !strings.Contains(text, ":") || net.ParseIP(text) != nil {
		*a = gatewayAddress{text, defaultGatewayPort}
		return nil
	}
	if strings.HasSuffix(text, ":") { // "$IP:$PORT" with an unset port
		text += strconv.Itoa(defaultGatewayPort)
	}
	parsed, err := parseAddress(text)
	*a = gatewayAddress{parsed.host, parsed.port}
	return err
}

func (a gatewayAddress) dialAddress() string {
	return address{host: cmp.Or(a.Address, loopback), port: a.Port}.String()
}

// isLocal reports whether a process on this host can bind to the address.
func (a gatewayAddress) isLocal() bool {
	ip := net.ParseIP(a.Address)
	if ip == nil {
		return false
	}
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: ip})
	return err == nil && conn.Close() == nil
}
