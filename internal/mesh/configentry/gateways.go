package configentry

import (
	"slices"
	"strings"
)

// An Ingress is the content of an ingress-gateway entry, which exposes mesh services to outside clients.
type Ingress struct {
	TLS       GatewayTLS
	Listeners []Listener
	Defaults  *IngressDefaults  `json:",omitempty"`
	Meta      map[string]string `json:",omitempty"`
}

// A Terminating is the content of a terminating-gateway entry, which connects the mesh to external services.
type Terminating struct {
	Services []LinkedService   `json:",omitzero"`
	Meta     map[string]string `json:",omitempty"`
}

// Nested types of the gateway entries. Field names are part of the HTTP API.
type (
	// GatewayTLS is the TLS configuration of a gateway or listener.
	GatewayTLS struct {
		Enabled       bool
		SDS           *SDS     `json:",omitempty"`
		TLSMinVersion string   `json:",omitempty"`
		TLSMaxVersion string   `json:",omitempty"`
		CipherSuites  []string `json:",omitempty"`
	}
	// SDS selects a certificate from a secret discovery service.
	SDS struct {
		ClusterName  string `json:",omitempty"`
		CertResource string `json:",omitempty"`
	}
	// Listener is a listener of an ingress gateway.
	Listener struct {
		Port     int
		Protocol string
		Services []IngressService
		TLS      *GatewayTLS `json:",omitempty"`
	}
	// IngressService is a service that a listener exposes.
	IngressService struct {
		Name                  string
		Hosts                 []string
		TLS                   *ServiceTLS    `json:",omitempty"`
		RequestHeaders        *HeaderChanges `json:",omitempty"`
		ResponseHeaders       *HeaderChanges `json:",omitempty"`
		MaxConnections        uint32         `json:",omitempty"`
		MaxPendingRequests    uint32         `json:",omitempty"`
		MaxConcurrentRequests uint32         `json:",omitempty"`
		PassiveHealthCheck    *PassiveHealth `json:",omitempty"`
	}
	// ServiceTLS selects the certificate for one service.
	ServiceTLS struct {
		SDS *SDS `json:",omitempty"`
	}
	// IngressDefaults apply to all services of a gateway.
	IngressDefaults struct {
		MaxConnections        uint32
		MaxPendingRequests    uint32
		MaxConcurrentRequests uint32
		PassiveHealthCheck    *PassiveHealth `json:",omitempty"`
	}
	// LinkedService is an external service behind a terminating gateway.
	LinkedService struct {
		Name                   string `json:",omitempty"`
		CAFile                 string `json:",omitempty"`
		CertFile               string `json:",omitempty"`
		KeyFile                string `json:",omitempty"`
		SNI                    string `json:",omitempty"`
		DisableAutoHostRewrite bool   `json:",omitempty"`
	}
)

func (g *Ingress) mentions() []string {
	var names []string
	for _, l := range g.Listeners {
		for _, s := range l.Services {
			names = append(names, s.Name)
		}
	}
	return names
}

func (g *Ingress) canonicalize(name string) error {
	if name == "" {
		return errNoName
	}
	if err := validateTLS(g.TLS.TLSMinVersion, g.TLS.TLSMaxVersion); err != nil {
		return err
	}
	if err := g.TLS.SDS.validate(nil); err != nil {
		return err
	}
	ports := map[int]bool{}
	for i := range g.Listeners {
		l := &g.Listeners[i]
		if ports[l.Port] {
			return invalidf("port %d declared on two listeners", l.Port)
		}
		ports[l.Port] = true
		if err := l.canonicalize(g.TLS.SDS); err != nil {
			return err
		}
		for _, s := range l.Services {
			if g.TLS.Enabled && slices.Contains(s.Hosts, wildcard) {
				return invalidf("Host %q is not allowed with TLS, where hosts are names in the certificate (listener on port %d)", wildcard, l.Port)
			}
		}
	}
	return nil
}

// validate requires a cluster name for a certificate. A listener may inherit the name from its gateway.
func (s *SDS) validate(inherited *SDS) error {
	if inherited != nil && inherited.ClusterName != "" {
		return nil
	}
	if s != nil && s.ClusterName == "" && s.CertResource != "" {
		return invalidf("TLS.SDS.ClusterName is required if CertResource is set")
	}
	return nil
}

func (l *Listener) canonicalize(gateway *SDS) error {
	if l.Protocol = strings.ToLower(l.Protocol); l.Protocol == "" {
		l.Protocol = "tcp"
	}
	switch {
	case !slices.Contains(protocols, l.Protocol):
		return invalidf("protocol must be 'tcp', 'http', 'http2', or 'grpc'. '%s' is an unsupported protocol", l.Protocol)
	case len(l.Services) == 0:
		return invalidf("No service declared for listener with port %d", l.Port)
	case l.Protocol == "tcp" && len(l.Services) > 1:
		return invalidf("Multiple services per listener are only supported for L7 protocols, 'http', 'grpc' and 'http2' (listener on port %d)", l.Port)
	}
	if l.TLS != nil {
		if err := validateTLS(l.TLS.TLSMinVersion, l.TLS.TLSMaxVersion); err != nil {
			return err
		}
		if err := l.TLS.SDS.validate(gateway); err != nil {
			return err
		}
	}
	services, hosts := map[string]bool{}, map[string]bool{}
	for _, s := range l.Services {
		if err := l.validateService(s, hosts); err != nil {
			return err
		}
		if services[s.Name] {
			return invalidf("Service %s cannot be added multiple times (listener on port %d)", s.Name, l.Port)
		}
		services[s.Name] = true
	}
	return nil
}

func (l *Listener) validateService(s IngressService, hosts map[string]bool) error {
	switch {
	case s.Name == "":
		return invalidf("Service name cannot be blank (listener on port %d)", l.Port)
	case s.Name == wildcard && !IsL7(l.Protocol):
		return invalidf("Wildcard service name is only valid for protocol = 'http' (listener on port %d)", l.Port)
	case s.Name == wildcard && len(s.Hosts) > 0:
		return invalidf("Associating hosts to a wildcard service is not supported (listener on port %d)", l.Port)
	case l.Protocol == "tcp" && len(s.Hosts) > 0:
		return invalidf("Associating hosts to a service is not supported for the %s protocol (listener on port %d)", l.Protocol, l.Port)
	case l.Protocol == "tcp" && (s.RequestHeaders.hasChanges() || s.ResponseHeaders.hasChanges()):
		return invalidf("Changing headers is not supported for the %s protocol (listener on port %d)", l.Protocol, l.Port)
	}
	for _, h := range s.Hosts {
		switch {
		case hosts[h]:
			return invalidf("Hosts must be unique within a specific listener (listener on port %d)", l.Port)
		case h == "" || strings.Contains(strings.TrimPrefix(h, "*."), "*") && h != "*":
			return invalidf("Host %q is not valid, a wildcard specifier is only allowed as the leftmost label", h)
		}
		hosts[h] = true
	}
	return s.PassiveHealthCheck.validate()
}

func (g *Terminating) mentions() []string {
	var names []string
	for _, s := range g.Services {
		names = append(names, s.Name)
	}
	return names
}

func (g *Terminating) canonicalize(name string) error {
	if name == "" {
		return errNoName
	}
	seen := map[string]bool{}
	for _, s := range g.Services {
		switch {
		case s.Name == "":
			return invalidf("Service name cannot be blank.")
		case seen[s.Name]:
			return invalidf("Service %q was specified more than once within a namespace", s.Name)
		case (s.CertFile == "") != (s.KeyFile == "") || s.CertFile != "" && s.CAFile == "":
			return invalidf("Service %q must have a CertFile, CAFile, and KeyFile specified for TLS origination", s.Name)
		}
		seen[s.Name] = true
	}
	return nil
}
