package configentry

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"

	"lictor/internal/rpc"
)

// invalidf returns a validation error. Its code is Internal, because Consul responds to invalid entries with status 500.
func invalidf(format string, args ...any) error { return rpc.Errorf(rpc.Internal, format, args...) }

var errNoName = invalidf("Name is required")

// ProxySettings is the content of the proxy-defaults entry, which applies to all proxies.
type ProxySettings struct {
	Config               map[string]any `json:",omitempty"`
	Mode                 string         `json:",omitempty"`
	TransparentProxy     TransparentProxy
	MutualTLSMode        string `json:",omitempty"`
	MeshGateway          MeshMode
	Expose               Expose
	AccessLogs           AccessLogs
	EnvoyExtensions      []Extension       `json:",omitempty"`
	FailoverPolicy       *FailoverPolicy   `json:",omitempty"`
	PrioritizeByLocality *LocalityMode     `json:",omitempty"`
	Meta                 map[string]string `json:",omitempty"`
}

// ServiceSettings is the content of a service-defaults entry, which applies to all instances of a service.
type ServiceSettings struct {
	Protocol                  string `cli:"omitempty"`
	Mode                      string `json:",omitempty"`
	TransparentProxy          TransparentProxy
	MutualTLSMode             string `json:",omitempty"`
	MeshGateway               MeshMode
	Expose                    Expose
	ExternalSNI               string            `json:",omitempty"`
	UpstreamConfig            *Upstreams        `json:",omitempty"`
	Destination               *Destination      `json:",omitempty"`
	MaxInboundConnections     int               `json:",omitempty"`
	MaxRequestHeadersKB       *uint32           `json:",omitempty"`
	LocalConnectTimeoutMs     int               `json:",omitempty"`
	LocalRequestTimeoutMs     int               `json:",omitempty"`
	BalanceInboundConnections string            `json:",omitempty"`
	RateLimits                *RateLimits       `json:",omitempty"`
	EnvoyExtensions           []Extension       `json:",omitempty"`
	Meta                      map[string]string `json:",omitempty"`
}

// MeshSettings is the content of the mesh entry, which applies to the whole mesh.
type MeshSettings struct {
	TransparentProxy                 MeshTransparentProxy
	AllowEnablingPermissiveMutualTLS bool              `json:",omitempty"`
	ValidateClusters                 bool              `json:",omitempty"`
	TLS                              *MeshTLS          `json:",omitempty"`
	HTTP                             *MeshHTTP         `json:",omitempty"`
	Peering                          *MeshPeering      `json:",omitempty"`
	Meta                             map[string]string `json:",omitempty"`
}

// Nested types of these entries. Field names are part of the HTTP API.
type (
	// TransparentProxy configures a proxy in transparent mode.
	TransparentProxy struct {
		OutboundListenerPort int  `json:",omitempty"`
		DialedDirectly       bool `json:",omitempty"`
	}
	// MeshMode selects the mesh gateway for cross-datacenter traffic.
	MeshMode struct {
		Mode string `json:",omitempty"`
	}
	// Expose lists the HTTP paths that proxies serve without mutual TLS.
	Expose struct {
		Checks bool         `json:",omitempty"`
		Paths  []ExposePath `json:",omitempty"`
	}
	// ExposePath is one exposed path.
	ExposePath struct {
		ListenerPort    int    `json:",omitempty"`
		Path            string `json:",omitempty"`
		LocalPathPort   int    `json:",omitempty"`
		Protocol        string `json:",omitempty"`
		ParsedFromCheck bool   `json:",omitempty" cli:"always"`
	}
	// AccessLogs configures the proxies' access logs.
	AccessLogs struct {
		Enabled             bool   `json:",omitempty"`
		DisableListenerLogs bool   `json:",omitempty"`
		Type                string `json:",omitempty"`
		Path                string `json:",omitempty"`
		JSONFormat          string `json:",omitempty"`
		TextFormat          string `json:",omitempty"`
	}
	// Extension configures an Envoy extension.
	Extension struct {
		Name          string
		Required      bool
		Arguments     map[string]any
		ConsulVersion string
		EnvoyVersion  string
	}
	// Upstreams configures a service's upstreams.
	Upstreams struct {
		Overrides []*Upstream `json:",omitempty"`
		Defaults  *Upstream   `json:",omitempty"`
	}
	// Upstream holds the settings of one upstream, or the defaults for all.
	Upstream struct {
		Name                       string         `json:",omitempty"`
		Peer                       string         `cli:"omitempty"`
		EnvoyListenerJSON          string         `json:",omitempty"`
		EnvoyClusterJSON           string         `json:",omitempty"`
		Protocol                   string         `json:",omitempty"`
		ConnectTimeoutMs           int            `json:",omitempty"`
		Limits                     *Limits        `json:",omitempty"`
		PassiveHealthCheck         *PassiveHealth `json:",omitempty"`
		MeshGateway                MeshMode
		BalanceOutboundConnections string `json:",omitempty"`
	}
	// Limits caps the concurrent connections and requests to an upstream.
	Limits struct {
		MaxConnections        *int `json:",omitempty" cli:"always"`
		MaxPendingRequests    *int `json:",omitempty" cli:"always"`
		MaxConcurrentRequests *int `json:",omitempty" cli:"always"`
	}
	// PassiveHealth configures outlier detection, which ejects failing instances.
	PassiveHealth struct {
		Interval                Nanoseconds  `json:",omitempty"`
		MaxFailures             uint32       `json:",omitempty" cli:"always"`
		EnforcingConsecutive5xx *uint32      `json:",omitempty"`
		MaxEjectionPercent      *uint32      `json:",omitempty"`
		BaseEjectionTime        *Nanoseconds `json:",omitempty"`
	}
	// Destination defines a service by addresses outside the mesh.
	Destination struct {
		Addresses []string `json:",omitempty"`
		Port      int      `json:",omitempty"`
	}
	// RateLimits limits the requests to a service.
	RateLimits struct {
		InstanceLevel InstanceLimits
	}
	// InstanceLimits are the rate limits of each instance.
	InstanceLimits struct {
		RequestsPerSecond int
		RequestsMaxBurst  int
		Routes            []RouteLimits
	}
	// RouteLimits are the rate limits of one path.
	RouteLimits struct {
		PathExact, PathPrefix, PathRegex    string
		RequestsPerSecond, RequestsMaxBurst int
	}
	// MeshTransparentProxy restricts the destinations of transparent proxies.
	MeshTransparentProxy struct {
		MeshDestinationsOnly bool `json:",omitempty" cli:"always"`
	}
	// MeshTLS configures TLS between proxies.
	MeshTLS struct {
		Incoming *TLSRange `json:",omitempty"`
		Outgoing *TLSRange `json:",omitempty"`
	}
	// TLSRange holds the allowed TLS versions and cipher suites.
	TLSRange struct {
		TLSMinVersion string   `json:",omitempty"`
		TLSMaxVersion string   `json:",omitempty"`
		CipherSuites  []string `json:",omitempty"`
	}
	// MeshHTTP configures the proxies' HTTP handling.
	MeshHTTP struct {
		SanitizeXForwardedClientCert bool          `json:",omitempty" cli:"always"`
		Incoming                     *HTTPIncoming `json:",omitempty"`
	}
	// HTTPIncoming configures the handling of inbound requests.
	HTTPIncoming struct {
		RequestNormalization *Normalization `json:",omitempty"`
	}
	// Normalization configures the normalization of request paths and headers.
	Normalization struct {
		InsecureDisablePathNormalization bool   `json:",omitempty"`
		MergeSlashes                     bool   `json:",omitempty"`
		PathWithEscapedSlashesAction     string `json:",omitempty"`
		HeadersWithUnderscoresAction     string `json:",omitempty"`
	}
	// MeshPeering configures how peers are reached.
	MeshPeering struct {
		PeerThroughMeshGateways bool `json:",omitempty"`
	}
)

// DefaultProtocol returns the protocol in Config, or "".
func (p *ProxySettings) DefaultProtocol() string { return p.protocol(false) }

func errNotGlobal(name string) error {
	return invalidf("invalid name (%q), only %q is supported", name, globalName)
}

func (p *ProxySettings) canonicalize(name string) error { return p.normalize(name, false) }

func (p *ProxySettings) normalize(name string, strict bool) error {
	if name != globalName {
		return errNotGlobal(name)
	}
	if err := validateMutualTLSMode(p.MutualTLSMode); err != nil {
		return err
	}
	if err := checkListener(p.Config); err != nil && strict { // it would close the listener of every sidecar
		return rpc.Errorf(rpc.Invalid, "invalid Config: %v", err)
	}
	if err := p.AccessLogs.validate(strict); err != nil {
		return err
	}
	if err := validateExtensions(p.EnvoyExtensions, strict).err(); err != nil {
		return err
	}
	return p.FailoverPolicy.validate()
}

func (l *AccessLogs) validate(strict bool) error {
	switch {
	case !slices.Contains([]string{"", "stdout", "stderr", "file"}, l.Type):
		return invalidf("invalid access log type: %s", l.Type)
	case l.Type == "file" && l.Path == "":
		return invalidf("path must be specified when using file type access logs")
	case l.Type != "file" && l.Path != "":
		return invalidf("path is only valid for file type access logs")
	case l.JSONFormat != "" && l.TextFormat != "":
		return invalidf("cannot specify both access log JSONFormat and TextFormat")
	case strict && l.JSONFormat != "":
		if err := json.Unmarshal([]byte(l.JSONFormat), new(json.RawMessage)); err != nil {
			return invalidf("invalid access log json for JSON format: %v", err)
		}
	}
	return nil
}

// protocol returns the default protocol of all services, or "". With exactKey, only the lower-case key counts.
func (p *ProxySettings) protocol(exactKey bool) string {
	v := p.Config["protocol"]
	if !exactKey {
		v = lookupFold(p.Config, "protocol")
	}
	s, _ := v.(string)
	return strings.ToLower(s)
}

func validateMutualTLSMode(mode string) error {
	if !slices.Contains([]string{"", "strict", permissive}, mode) {
		return invalidf(`Invalid MutualTLSMode %q. Must be one of "", "strict", or "permissive".`, mode)
	}
	return nil
}

// protocols are the valid service protocols.
var protocols = []string{"", "tcp", "http", "http2", "grpc"}

func (s *ServiceSettings) canonicalize(name string) error { return s.normalize(name, false) }

func (s *ServiceSettings) normalize(name string, strict bool) error {
	if name == "" {
		return errNoName
	}
	if name == wildcard {
		return invalidf("service-defaults name must be the name of a service, and not a wildcard")
	}
	if err := validateMutualTLSMode(s.MutualTLSMode); err != nil {
		return err
	}
	var errs errorList
	if s.Protocol = strings.ToLower(s.Protocol); !slices.Contains(protocols, s.Protocol) {
		errs.addf("invalid value for protocol: %s", s.Protocol)
	}
	if !slices.Contains([]string{"", "exact_balance"}, s.BalanceInboundConnections) {
		errs.addf("invalid value for balance_inbound_connections: %v", s.BalanceInboundConnections)
	}
	return slices.Concat(errs, s.UpstreamConfig.canonicalize(strict), s.Destination.validate(strict), validateExtensions(s.EnvoyExtensions, strict)).err()
}

func (d *Destination) validate(strict bool) (errs errorList) {
	if d == nil {
		return nil
	}
	if len(d.Addresses) == 0 {
		errs.addf("Destination must contain at least one valid address")
	}
	seen := map[string]bool{}
	for _, a := range d.Addresses {
		switch {
		case !strict && !strings.Contains(a, wildcard):
		case seen[a]:
			errs.addf("Duplicate address '%s' is not allowed", a)
		case !isIPOrHostname(a):
			errs.addf("Destination address '%s' is invalid Could not validate address %s as an IP or Hostname", a, a)
		}
		seen[a] = true
	}
	if d.Port < 1 || d.Port > 65535 {
		errs.addf("Invalid Port number %d", d.Port)
	}
	return errs
}

func isIPOrHostname(address string) bool {
	_, err := netip.ParseAddr(address)
	return err == nil || isDomainName(address) && !strings.Contains(address, wildcard)
}

// isDomainName checks the length limits of RFC 1035. Like DNS itself, it allows any character in a label.
func isDomainName(name string) bool {
	name = strings.TrimSuffix(name, ".")
	invalid := func(label string) bool { return label == "" || len(label) > 63 }
	return len(name) <= 253 && !slices.ContainsFunc(strings.Split(name, "."), invalid)
}

func (u *Upstreams) canonicalize(strict bool) (errs errorList) {
	if u == nil {
		return nil
	}
	for _, o := range u.Overrides {
		if o == nil {
			o = &Upstream{}
		}
		if err := o.canonicalizeOverride(strict); err != nil {
			errs.addf("error in upstream override for %s:%s: %v", o.Name, o.Peer, err)
		}
	}
	if u.Defaults == nil {
		return errs
	}
	if u.Defaults.Name != "" {
		errs.addf("error in upstream defaults: Name must be empty")
	} else if err := u.Defaults.canonicalize(strict); err != nil {
		errs.addf("error in upstream defaults: %v", err)
	}
	return errs
}

func (u *Upstream) canonicalizeOverride(strict bool) error {
	switch {
	case u.Name == "":
		return errNoName
	case u.Name == wildcard:
		return invalidf("Wildcard name is not supported")
	case u.Peer == wildcard:
		return invalidf("Wildcard peer is not supported")
	}
	return u.canonicalize(strict)
}

func (u *Upstream) canonicalize(strict bool) error {
	u.Protocol = strings.ToLower(u.Protocol)
	var errs errorList
	for _, err := range []error{u.PassiveHealthCheck.validate(), u.Limits.validate(strict)} {
		if err != nil {
			errs.addf("%v", err)
		}
	}
	if !slices.Contains([]string{"", "exact_balance"}, u.BalanceOutboundConnections) {
		errs.addf("invalid value for balance_outbound_connections: %v", u.BalanceOutboundConnections)
	}
	return errs.err()
}

func (l *Limits) validate(strict bool) error {
	negative := func(n *int) bool { return n != nil && *n < 0 }
	switch {
	case l == nil, !strict:
	case negative(l.MaxConnections):
		return invalidf("max connections cannot be negative")
	case negative(l.MaxPendingRequests):
		return invalidf("max pending requests cannot be negative")
	case negative(l.MaxConcurrentRequests):
		return invalidf("max concurrent requests cannot be negative")
	}
	return nil
}

func (p *PassiveHealth) validate() error {
	const notPercentage = "passive health check %s must be a percentage between 0 and 100"
	switch {
	case p == nil:
	case p.Interval < 0:
		return invalidf("passive health check interval cannot be negative")
	case p.EnforcingConsecutive5xx != nil && *p.EnforcingConsecutive5xx > 100:
		return invalidf(notPercentage, "enforcing_consecutive_5xx")
	case p.MaxEjectionPercent != nil && *p.MaxEjectionPercent > 100:
		return invalidf(notPercentage, "max_ejection_percent")
	case p.BaseEjectionTime != nil && *p.BaseEjectionTime < 0:
		return invalidf("passive health check base_ejection_time cannot be negative")
	}
	return nil
}

// tlsVersions lists TLS_AUTO and then the TLS versions in ascending order.
var tlsVersions = []string{"TLS_AUTO", "TLSv1_0", "TLSv1_1", "TLSv1_2", "TLSv1_3"}

func (r *TLSRange) validate() error {
	if r == nil {
		return nil
	}
	return validateTLS(r.TLSMinVersion, r.TLSMaxVersion)
}

func validateTLS(lowest, highest string) error {
	for _, v := range []string{lowest, highest} {
		if v != "" && !slices.Contains(tlsVersions, v) {
			return invalidf("no matching TLS version found for %s, please specify one of [%s]", v, strings.Join(tlsVersions, ", "))
		}
	}
	from, to := slices.Index(tlsVersions, lowest), slices.Index(tlsVersions, highest)
	if from > 0 && to > 0 && from > to {
		return invalidf("configuring max version %s less than the configured min version %s is invalid", highest, lowest)
	}
	return nil
}

func (m *MeshSettings) canonicalize(name string) error {
	if name != meshName {
		return invalidf("mesh Name must be empty or %q", meshName)
	}
	if m.TLS != nil {
		if err := m.TLS.Incoming.validate(); err != nil {
			return invalidf("error in incoming TLS configuration: %v", err)
		}
		if err := m.TLS.Outgoing.validate(); err != nil {
			return invalidf("error in outgoing TLS configuration: %v", err)
		}
	}
	return m.HTTP.validate()
}

func (h *MeshHTTP) validate() error {
	if h == nil || h.Incoming == nil || h.Incoming.RequestNormalization == nil {
		return nil
	}
	n := h.Incoming.RequestNormalization
	slashes := []string{"", "IMPLEMENTATION_SPECIFIC_DEFAULT", "KEEP_UNCHANGED", "REJECT_REQUEST", "UNESCAPE_AND_FORWARD", "UNESCAPE_AND_REDIRECT"}
	if !slices.Contains(slashes, n.PathWithEscapedSlashesAction) {
		return invalidf("no matching PathWithEscapedSlashesAction value found for %s, please specify one of [%s]",
			n.PathWithEscapedSlashesAction, strings.Join(slashes[1:], ", "))
	}
	headers := []string{"", "ALLOW", "DROP_HEADER", "REJECT_REQUEST"}
	if !slices.Contains(headers, n.HeadersWithUnderscoresAction) {
		return invalidf("no matching HeadersWithUnderscoresAction value found for %s, please specify one of [%s]",
			n.HeadersWithUnderscoresAction, strings.Join(headers[1:], ", "))
	}
	return nil
}
