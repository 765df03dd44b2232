package configentry

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"

	"lictor/internal/rpc"
)

// refuse is the error of an entry that is not fit to be stored, in Consul's words.
func refuse(format string, args ...any) error { return rpc.Errorf(rpc.Internal, format, args...) }

var errNoName = refuse("Name is required")

// ProxySettings are the content of proxy-defaults: what holds for all proxies.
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

// ServiceSettings are the content of service-defaults: what holds for all instances of a service.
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

// MeshSettings are the content of mesh: what holds for the mesh as a whole.
type MeshSettings struct {
	TransparentProxy                 MeshTransparentProxy
	AllowEnablingPermissiveMutualTLS bool              `json:",omitempty"`
	ValidateClusters                 bool              `json:",omitempty"`
	TLS                              *MeshTLS          `json:",omitempty"`
	HTTP                             *MeshHTTP         `json:",omitempty"`
	Peering                          *MeshPeering      `json:",omitempty"`
	Meta                             map[string]string `json:",omitempty"`
}

// The parts of these entries, by the names that clients know.
type (
	// TransparentProxy tunes a proxy through which all traffic is redirected.
	TransparentProxy struct {
		OutboundListenerPort int  `json:",omitempty"`
		DialedDirectly       bool `json:",omitempty"`
	}
	// MeshMode says which gateway traffic takes to another datacenter.
	MeshMode struct {
		Mode string `json:",omitempty"`
	}
	// Expose lists the paths that proxies let through without the mesh.
	Expose struct {
		Checks bool         `json:",omitempty"`
		Paths  []ExposePath `json:",omitempty"`
	}
	// ExposePath is one of those paths.
	ExposePath struct {
		ListenerPort    int    `json:",omitempty"`
		Path            string `json:",omitempty"`
		LocalPathPort   int    `json:",omitempty"`
		Protocol        string `json:",omitempty"`
		ParsedFromCheck bool   `json:",omitempty" cli:"always"`
	}
	// AccessLogs say how proxies log requests.
	AccessLogs struct {
		Enabled             bool   `json:",omitempty"`
		DisableListenerLogs bool   `json:",omitempty"`
		Type                string `json:",omitempty"`
		Path                string `json:",omitempty"`
		JSONFormat          string `json:",omitempty"`
		TextFormat          string `json:",omitempty"`
	}
	// Extension is a filter that proxies load.
	Extension struct {
		Name          string
		Required      bool
		Arguments     map[string]any
		ConsulVersion string
		EnvoyVersion  string
	}
	// Upstreams are what a service says of those that it calls.
	Upstreams struct {
		Overrides []*Upstream `json:",omitempty"`
		Defaults  *Upstream   `json:",omitempty"`
	}
	// Upstream is what it says of one of them, or of all.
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
	// Limits bound what goes to an upstream at once.
	Limits struct {
		MaxConnections        *int `json:",omitempty" cli:"always"`
		MaxPendingRequests    *int `json:",omitempty" cli:"always"`
		MaxConcurrentRequests *int `json:",omitempty" cli:"always"`
	}
	// PassiveHealth says when an instance is left out for its failures.
	PassiveHealth struct {
		Interval                Nanoseconds  `json:",omitempty"`
		MaxFailures             uint32       `json:",omitempty" cli:"always"`
		EnforcingConsecutive5xx *uint32      `json:",omitempty"`
		MaxEjectionPercent      *uint32      `json:",omitempty"`
		BaseEjectionTime        *Nanoseconds `json:",omitempty"`
	}
	// Destination is an address outside of the mesh that a service stands for.
	Destination struct {
		Addresses []string `json:",omitempty"`
		Port      int      `json:",omitempty"`
	}
	// RateLimits bound what an instance is asked.
	RateLimits struct {
		InstanceLevel InstanceLimits
	}
	// InstanceLimits are those of one instance.
	InstanceLimits struct {
		RequestsPerSecond int
		RequestsMaxBurst  int
		Routes            []RouteLimits
	}
	// RouteLimits are those of one path.
	RouteLimits struct {
		PathExact, PathPrefix, PathRegex    string
		RequestsPerSecond, RequestsMaxBurst int
	}
	// MeshTransparentProxy says where redirected traffic may go.
	MeshTransparentProxy struct {
		MeshDestinationsOnly bool `json:",omitempty" cli:"always"`
	}
	// MeshTLS says which TLS proxies speak.
	MeshTLS struct {
		Incoming *TLSRange `json:",omitempty"`
		Outgoing *TLSRange `json:",omitempty"`
	}
	// TLSRange is a range of versions of TLS, and its suites.
	TLSRange struct {
		TLSMinVersion string   `json:",omitempty"`
		TLSMaxVersion string   `json:",omitempty"`
		CipherSuites  []string `json:",omitempty"`
	}
	// MeshHTTP says how proxies read HTTP.
	MeshHTTP struct {
		SanitizeXForwardedClientCert bool          `json:",omitempty" cli:"always"`
		Incoming                     *HTTPIncoming `json:",omitempty"`
	}
	// HTTPIncoming is how they read requests that come in.
	HTTPIncoming struct {
		RequestNormalization *Normalization `json:",omitempty"`
	}
	// Normalization is what is made of odd paths and headers.
	Normalization struct {
		InsecureDisablePathNormalization bool   `json:",omitempty"`
		MergeSlashes                     bool   `json:",omitempty"`
		PathWithEscapedSlashesAction     string `json:",omitempty"`
		HeadersWithUnderscoresAction     string `json:",omitempty"`
	}
	// MeshPeering says how other clusters are reached.
	MeshPeering struct {
		PeerThroughMeshGateways bool `json:",omitempty"`
	}
)

// DefaultProtocol returns the protocol in Config, or "".
func (p *ProxySettings) DefaultProtocol() string { return p.protocol(false) }

func errNotGlobal(name string) error {
	return refuse("invalid name (%q), only %q is supported", name, globalName)
}

func (p *ProxySettings) settle(name string) error { return p.normalize(name, false) }

func (p *ProxySettings) normalize(name string, strict bool) error {
	if name != globalName {
		return errNotGlobal(name)
	}
	if err := mutualTLSMode(p.MutualTLSMode); err != nil {
		return err
	}
	if err := checkProxyConfig("Config", p.Config); err != nil && strict {
		return err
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
		return refuse("invalid access log type: %s", l.Type)
	case l.Type == "file" && l.Path == "":
		return refuse("path must be specified when using file type access logs")
	case l.Type != "file" && l.Path != "":
		return refuse("path is only valid for file type access logs")
	case l.JSONFormat != "" && l.TextFormat != "":
		return refuse("cannot specify both access log JSONFormat and TextFormat")
	case strict && l.JSONFormat != "":
		if err := json.Unmarshal([]byte(l.JSONFormat), new(json.RawMessage)); err != nil {
			return refuse("invalid access log json for JSON format: %v", err)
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

func mutualTLSMode(mode string) error {
	if !slices.Contains([]string{"", "strict", permissive}, mode) {
		return refuse(`Invalid MutualTLSMode %q. Must be one of "", "strict", or "permissive".`, mode)
	}
	return nil
}

// protocols are those that services may speak.
var protocols = []string{"", "tcp", "http", "http2", "grpc"}

func (s *ServiceSettings) settle(name string) error { return s.normalize(name, false) }

func (s *ServiceSettings) normalize(name string, strict bool) error {
	if name == "" {
		return errNoName
	}
	if name == wildcard {
		return refuse("service-defaults name must be the name of a service, and not a wildcard")
	}
	if err := mutualTLSMode(s.MutualTLSMode); err != nil {
		return err
	}
	var errs errorList
	if s.Protocol = strings.ToLower(s.Protocol); !slices.Contains(protocols, s.Protocol) {
		errs.addf("invalid value for protocol: %s", s.Protocol)
	}
	if !slices.Contains([]string{"", "exact_balance"}, s.BalanceInboundConnections) {
		errs.addf("invalid value for balance_inbound_connections: %v", s.BalanceInboundConnections)
	}
	return slices.Concat(errs, s.UpstreamConfig.settle(strict), s.Destination.validate(strict), validateExtensions(s.EnvoyExtensions, strict)).err()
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

func (u *Upstreams) settle(strict bool) (errs errorList) {
	if u == nil {
		return nil
	}
	for _, o := range u.Overrides {
		if o == nil {
			o = &Upstream{}
		}
		if err := o.settleOverride(strict); err != nil {
			errs.addf("error in upstream override for %s:%s: %v", o.Name, o.Peer, err)
		}
	}
	if u.Defaults == nil {
		return errs
	}
	if u.Defaults.Name != "" {
		errs.addf("error in upstream defaults: Name must be empty")
	} else if err := u.Defaults.settle(strict); err != nil {
		errs.addf("error in upstream defaults: %v", err)
	}
	return errs
}

func (u *Upstream) settleOverride(strict bool) error {
	switch {
	case u.Name == "":
		return errNoName
	case u.Name == wildcard:
		return refuse("Wildcard name is not supported")
	case u.Peer == wildcard:
		return refuse("Wildcard peer is not supported")
	}
	return u.settle(strict)
}

func (u *Upstream) settle(strict bool) error {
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
		return refuse("max connections cannot be negative")
	case negative(l.MaxPendingRequests):
		return refuse("max pending requests cannot be negative")
	case negative(l.MaxConcurrentRequests):
		return refuse("max concurrent requests cannot be negative")
	}
	return nil
}

func (p *PassiveHealth) validate() error {
	const notPercentage = "passive health check %s must be a percentage between 0 and 100"
	switch {
	case p == nil:
	case p.Interval < 0:
		return refuse("passive health check interval cannot be negative")
	case p.EnforcingConsecutive5xx != nil && *p.EnforcingConsecutive5xx > 100:
		return refuse(notPercentage, "enforcing_consecutive_5xx")
	case p.MaxEjectionPercent != nil && *p.MaxEjectionPercent > 100:
		return refuse(notPercentage, "max_ejection_percent")
	case p.BaseEjectionTime != nil && *p.BaseEjectionTime < 0:
		return refuse("passive health check base_ejection_time cannot be negative")
	}
	return nil
}

// tlsVersions are the versions of TLS from the lowest to the highest, behind the word for any.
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
			return refuse("no matching TLS version found for %s, please specify one of [%s]", v, strings.Join(tlsVersions, ", "))
		}
	}
	from, to := slices.Index(tlsVersions, lowest), slices.Index(tlsVersions, highest)
	if from > 0 && to > 0 && from > to {
		return refuse("configuring max version %s less than the configured min version %s is invalid", highest, lowest)
	}
	return nil
}

func (m *MeshSettings) settle(name string) error {
	if name != meshName {
		return refuse("mesh Name must be empty or %q", meshName)
	}
	if m.TLS != nil {
		if err := m.TLS.Incoming.validate(); err != nil {
			return refuse("error in incoming TLS configuration: %v", err)
		}
		if err := m.TLS.Outgoing.validate(); err != nil {
			return refuse("error in outgoing TLS configuration: %v", err)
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
		return refuse("no matching PathWithEscapedSlashesAction value found for %s, please specify one of [%s]",
			n.PathWithEscapedSlashesAction, strings.Join(slashes[1:], ", "))
	}
	headers := []string{"", "ALLOW", "DROP_HEADER", "REJECT_REQUEST"}
	if !slices.Contains(headers, n.HeadersWithUnderscoresAction) {
		return refuse("no matching HeadersWithUnderscoresAction value found for %s, please specify one of [%s]",
			n.HeadersWithUnderscoresAction, strings.Join(headers[1:], ", "))
	}
	return nil
}
