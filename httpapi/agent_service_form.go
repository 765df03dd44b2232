package httpapi

import (
	"fmt"

	"github.com/mitchellh/hashstructure"

	"lictor/catalog"
)

// AgentService is a service in responses of /v1/agent. Clients compute ContentHash from the type names, field names and values in
// Consul's api module, so the names in this file must match those.
type AgentService struct {
	Kind              string `json:",omitempty"`
	ID                string
	Service           string
	Tags              []string
	Meta              map[string]string
	Port              int
	Ports             []ServicePort `json:",omitempty"`
	Address           string
	SocketPath        string                    `json:",omitempty"`
	TaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	Weights           AgentWeights
	EnableTagOverride bool
	CreateIndex       uint64                          `json:",omitempty" bexpr:"-"`
	ModifyIndex       uint64                          `json:",omitempty" bexpr:"-"`
	ContentHash       string                          `json:",omitempty" bexpr:"-"`
	Proxy             *AgentServiceConnectProxyConfig `json:",omitempty"`
	Connect           *AgentServiceConnect            `json:",omitempty"`
	PeerName          string                          `json:",omitempty"`
	Datacenter        string                          `json:",omitempty" bexpr:"-" hash:"ignore"`
	Locality          *Locality                       `json:",omitempty" bexpr:"-" hash:"ignore"`
}

// HashInclude omits empty Ports from ContentHash, so that a single-port service has the same hash as in Consul 1.21.
func (s *AgentService) HashInclude(field string, _ any) (bool, error) {
	return field != "Ports" || len(s.Ports) > 0, nil
}

// ServicePort is a named port of a service.
type ServicePort struct {
	Name    string
	Port    int
	Default bool
}

// AgentWeights are a service's DNS weights.
type AgentWeights struct {
	Passing int
	Warning int
}

// ServiceAddress is one of a service's tagged addresses.
type ServiceAddress struct {
	Address string
	Port    int
}

// Locality is the region and zone of a service.
type Locality struct {
	Region string
	Zone   string
}

// AgentServiceConnect holds a service's mesh settings.
type AgentServiceConnect struct {
	Native         bool      `json:",omitempty"`
	SidecarService *struct{} `json:",omitempty" bexpr:"-"` // always nil
}

// AgentServiceConnectProxyConfig is the configuration of a sidecar proxy or gateway.
type AgentServiceConnectProxyConfig struct {
	EnvoyExtensions        []catalog.EnvoyExtension `json:",omitempty" bexpr:"-"` // only with ?envoy-extensions
	DestinationServiceName string                   `json:",omitempty"`
	DestinationServiceID   string                   `json:",omitempty"`
	LocalServiceAddress    string                   `json:",omitempty"`
	LocalServicePort       int                      `json:",omitempty"`
	LocalServiceSocketPath string                   `json:",omitempty"`
	Mode                   string                   `json:",omitempty"`
	TransparentProxy       *TransparentProxyConfig  `json:",omitempty"`
	Config                 map[string]any           `json:",omitempty" bexpr:"-"`
	Upstreams              []Upstream               `json:",omitempty"`
	MeshGateway            MeshGatewayConfig
	Expose                 ExposeConfig
	AccessLogs             *catalog.AccessLogs `json:",omitempty" bexpr:"-"` // only with ?access-logs
}

// TransparentProxyConfig configures transparent proxy mode.
type TransparentProxyConfig struct {
	OutboundListenerPort int  `json:",omitempty"`
	DialedDirectly       bool `json:",omitempty"`
}

// Upstream is a destination that a proxy connects to.
type Upstream struct {
	DestinationType      string `json:",omitempty"`
	DestinationPartition string `json:",omitempty"`
	DestinationNamespace string `json:",omitempty"`
	DestinationPeer      string `json:",omitempty"`
	DestinationName      string
	Datacenter           string         `json:",omitempty"`
	LocalBindAddress     string         `json:",omitempty"`
	LocalBindPort        int            `json:",omitempty"`
	LocalBindSocketPath  string         `json:",omitempty"`
	LocalBindSocketMode  string         `json:",omitempty"`
	Config               map[string]any `json:",omitempty" bexpr:"-"`
	MeshGateway          MeshGatewayConfig
	CentrallyConfigured  bool `json:",omitempty" bexpr:"-"`
}

// MeshGatewayConfig selects the mesh gateway mode for traffic to other datacenters.
type MeshGatewayConfig struct {
	Mode string `json:",omitempty"`
}

// ExposeConfig lists the HTTP paths that a proxy exposes without mTLS.
type ExposeConfig struct {
	Checks bool         `json:",omitempty"`
	Paths  []ExposePath `json:",omitempty"`
}

// ExposePath is one HTTP path that a proxy exposes without mTLS.
type ExposePath struct {
	ListenerPort    int    `json:",omitempty"`
	Path            string `json:",omitempty"`
	LocalPathPort   int    `json:",omitempty"`
	Protocol        string `json:",omitempty"`
	ParsedFromCheck bool
}

// toAgentService converts an instance to its API representation, without ContentHash.
func toAgentService(instance *catalog.Instance, dc string) *AgentService {
	service := &AgentService{
		Kind: instance.Kind, ID: instance.ID, Service: instance.Service, Tags: instance.Tags, Meta: instance.Meta, Port: instance.Port,
		Address: instance.Address, SocketPath: instance.SocketPath, EnableTagOverride: instance.EnableTagOverride,
		Weights: AgentWeights{1, 1}, PeerName: instance.PeerName, Datacenter: dc,
	}
	if service.Tags == nil {
		service.Tags = []string{}
	}
	if service.Meta == nil {
		service.Meta = map[string]string{}
	}
	for _, p := range instance.Ports {
		service.Ports = append(service.Ports, ServicePort(p))
	}
	if instance.Weights != nil {
		service.Weights = AgentWeights(*instance.Weights)
	}
	if len(instance.TaggedAddresses) > 0 {
		service.TaggedAddresses = map[string]ServiceAddress{}
		for name, a := range instance.TaggedAddresses {
			service.TaggedAddresses[name] = ServiceAddress(a)
		}
	}
	if instance.Connect.Native {
		service.Connect = &AgentServiceConnect{Native: true}
	}
	if instance.Locality != nil {
		service.Locality = (*Locality)(instance.Locality)
	}
	switch instance.Kind {
	case catalog.ConnectProxy, catalog.MeshGatewayKind, catalog.TerminatingGateway, catalog.IngressGateway, catalog.APIGateway:
		service.Proxy = toProxyConfig(&instance.Proxy)
	}
	return service
}

func toProxyConfig(p *catalog.Proxy) *AgentServiceConnectProxyConfig {
	config := &AgentServiceConnectProxyConfig{
		DestinationServiceName: p.DestinationServiceName, DestinationServiceID: p.DestinationServiceID,
		LocalServiceAddress: p.LocalServiceAddress, LocalServicePort: p.LocalServicePort,
		LocalServiceSocketPath: p.LocalServiceSocketPath, Mode: p.Mode, Config: p.Config,
		TransparentProxy: (*TransparentProxyConfig)(p.TransparentProxy), MeshGateway: MeshGatewayConfig(p.MeshGateway),
		Expose: ExposeConfig{Checks: p.Expose.Checks},
	}
	for _, e := range p.Expose.Paths {
		config.Expose.Paths = append(config.Expose.Paths, ExposePath{
			ListenerPort: e.ListenerPort, Path: e.Path, LocalPathPort: e.LocalPathPort, Protocol: e.Protocol,
		})
	}
	for _, u := range p.Upstreams {
		config.Upstreams = append(config.Upstreams, Upstream{
			DestinationType: u.DestinationType, DestinationPartition: u.DestinationPartition,
			DestinationNamespace: u.DestinationNamespace, DestinationPeer: u.DestinationPeer,
			DestinationName: u.DestinationName, Datacenter: u.Datacenter, LocalBindAddress: u.LocalBindAddress,
			LocalBindPort: u.LocalBindPort, LocalBindSocketPath: u.LocalBindSocketPath,
			LocalBindSocketMode: u.LocalBindSocketMode, Config: u.Config, MeshGateway: MeshGatewayConfig(u.MeshGateway),
			CentrallyConfigured: u.CentrallyConfigured,
		})
	}
	return config
}

// proxyExtras selects fields that Consul omits, but that the built-in proxy needs. Without the extensions it cannot fail closed.
type proxyExtras struct{ extensions, accessLogs bool }

// hashService is toAgentService with ContentHash.
func hashService(instance *catalog.Instance, dc string, with proxyExtras) (*AgentService, error) {
	service := toAgentService(instance, dc)
	if with.accessLogs && service.Proxy != nil {
		service.Proxy.AccessLogs = instance.Proxy.AccessLogs
	}
	if with.extensions && service.Proxy != nil {
		service.Proxy.EnvoyExtensions = instance.Proxy.EnvoyExtensions
	}
	hash, err := hashstructure.Hash(service, nil)
	if err != nil {
		return nil, fmt.Errorf("hash service %q: %w", instance.ID, err)
	}
	service.ContentHash = fmt.Sprintf("%x", hash)
	return service, nil
}
