package catalog

//go:generate go tool msgp -o proxy_gen.go -tests=false -io=false

// A Proxy holds the configuration of a sidecar proxy or gateway.
type Proxy struct {
	DestinationServiceName string            `json:"DestinationServiceName,omitempty" config:"destination_service_name"`
	DestinationServiceID   string            `json:"DestinationServiceID,omitempty" config:"destination_service_id"`
	LocalServiceAddress    string            `json:"LocalServiceAddress,omitempty" config:"local_service_address"`
	LocalServicePort       int               `json:"LocalServicePort,omitempty" config:"local_service_port"`
	LocalServiceSocketPath string            `json:"LocalServiceSocketPath,omitempty" config:"local_service_socket_path"`
	Mode                   string            `json:"Mode" config:"mode"`
	Config                 map[string]any    `json:"Config,omitempty" config:"config" bexpr:"-" msg:"Config,allownil"`
	Upstreams              []Upstream        `json:"Upstreams,omitempty" config:"upstreams" msg:"Upstreams,allownil"`
	MeshGateway            MeshGateway       `json:"MeshGateway" config:"mesh_gateway"`
	Expose                 Expose            `json:"Expose" config:"expose"`
	TransparentProxy       *TransparentProxy `json:"TransparentProxy,omitempty" config:"transparent_proxy"`

	// These fields are encoded only when set.
	MutualTLSMode   string           `json:"MutualTLSMode,omitempty" config:"mutual_tls_mode" msg:"MutualTLSMode,omitempty"`
	AccessLogs      *AccessLogs      `json:"AccessLogs,omitzero" config:"access_logs" msg:"AccessLogs,omitempty"`
	EnvoyExtensions []EnvoyExtension `json:"EnvoyExtensions,omitempty" config:"envoy_extensions" msg:"EnvoyExtensions,omitempty"`
}

// AccessLogs configures a proxy's access logs.
type AccessLogs struct {
	Enabled             bool   `json:"Enabled,omitempty" config:"enabled"`
	DisableListenerLogs bool   `json:"DisableListenerLogs,omitempty" config:"disable_listener_logs"`
	Type                string `json:"Type,omitempty" config:"type"`
	Path                string `json:"Path,omitempty" config:"path"`
	JSONFormat          string `json:"JSONFormat,omitempty" config:"json_format"`
	TextFormat          string `json:"TextFormat,omitempty" config:"text_format"`
}

// IsZero reports whether l is nil or empty.
func (l *AccessLogs) IsZero() bool { return l == nil || *l == AccessLogs{} }

// An EnvoyExtension modifies the Envoy configuration of a proxy.
type EnvoyExtension struct {
	Name          string         `config:"name"`
	Required      bool           `config:"required"`
	Arguments     map[string]any `config:"arguments" bexpr:"-" msg:"Arguments,allownil"`
	ConsulVersion string         `config:"consul_version"`
	EnvoyVersion  string         `config:"envoy_version"`
}

// An Upstream is a service to which a proxy connects on behalf of its local service.
type Upstream struct {
	DestinationType      string         `json:"DestinationType" config:"destination_type"`
	DestinationNamespace string         `json:"DestinationNamespace,omitempty" config:"destination_namespace"`
	DestinationPartition string         `json:"DestinationPartition,omitempty" config:"destination_partition"`
	DestinationPeer      string         `json:"DestinationPeer,omitempty" config:"destination_peer"`
	DestinationName      string         `json:"DestinationName" config:"destination_name"`
	Datacenter           string         `json:"Datacenter" config:"datacenter"`
	LocalBindAddress     string         `json:"LocalBindAddress,omitempty" config:"local_bind_address"`
	LocalBindPort        int            `json:"LocalBindPort,omitempty" config:"local_bind_port"`
	LocalBindSocketPath  string         `json:"LocalBindSocketPath,omitempty" config:"local_bind_socket_path"`
	LocalBindSocketMode  string         `json:"LocalBindSocketMode,omitempty" config:"local_bind_socket_mode"`
	Config               map[string]any `json:"Config,omitempty" config:"config" bexpr:"-" msg:"Config,allownil"`
	MeshGateway          MeshGateway    `json:"MeshGateway" config:"mesh_gateway"`

	// CentrallyConfigured marks an upstream that config entries add to a transparent proxy. It has no listener.
	CentrallyConfigured bool `json:"CentrallyConfigured,omitempty" bexpr:"-" msg:"CentrallyConfigured,omitempty"`
}

// MeshGateway selects the mesh gateway for traffic to another datacenter.
type MeshGateway struct {
	Mode string `json:"Mode,omitempty" config:"mode"`
}

// Expose lists the HTTP paths that a proxy serves to clients outside the mesh.
type Expose struct {
	Checks bool         `json:"Checks,omitempty" config:"checks"`
	Port   int          `json:"Port,omitempty" config:"port"`
	Paths  []ExposePath `json:"Paths,omitempty" config:"paths" msg:"Paths,allownil"`
}

// An ExposePath is one HTTP path that a proxy serves to clients outside the mesh.
type ExposePath struct {
	ListenerPort  int    `json:"ListenerPort,omitempty" config:"listener_port"`
	Path          string `json:"Path,omitempty" config:"path"`
	LocalPathPort int    `json:"LocalPathPort,omitempty" config:"local_path_port"`
	Protocol      string `json:"Protocol,omitempty" config:"protocol"`
}

// TransparentProxy configures a proxy to which all traffic is redirected.
type TransparentProxy struct {
	OutboundListenerPort int  `json:"OutboundListenerPort,omitempty" config:"outbound_listener_port"`
	DialedDirectly       bool `json:"DialedDirectly,omitempty" config:"dialed_directly"`
}
