package configentry

import (
	"encoding/base64"
	"net/url"
	"slices"
)

// A Provider is the content of a jwt-provider entry, which defines an issuer and how its JWTs are verified.
type Provider struct {
	Issuer           string         `json:",omitempty"`
	JSONWebKeySet    *KeySet        `json:",omitempty"`
	Audiences        []string       `json:",omitempty"`
	Locations        []*JWTLocation `json:",omitempty"`
	Forwarding       *JWTForwarding `json:",omitempty"`
	ClockSkewSeconds int
	CacheConfig      *JWTCache         `json:",omitempty"`
	Meta             map[string]string `json:",omitempty"`
}

// Exports is the content of the exported-services entry, which makes services available to peers.
type Exports struct {
	Services []ExportedService `json:",omitempty"`
	Meta     map[string]string `json:",omitempty"`
}

// A Sameness is the content of a sameness-group entry. Writes are rejected.
type Sameness struct {
	DefaultForFailover bool              `json:",omitempty"`
	IncludeLocal       bool              `json:",omitempty"`
	Members            []SamenessMember  `json:",omitempty"`
	Meta               map[string]string `json:",omitempty"`
}

// Nested types of these entries. Field names are part of the HTTP API.
type (
	// KeySet is the source of an issuer's JSON Web Key Set (JWKS).
	KeySet struct {
		Local  *LocalKeys  `json:",omitempty"`
		Remote *RemoteKeys `json:",omitempty"`
	}
	// LocalKeys is a JWKS that is inline or in a file on the proxy's host.
	LocalKeys struct {
		JWKS     string `json:",omitempty"`
		Filename string `json:",omitempty"`
	}
	// RemoteKeys is a JWKS that proxies fetch from a URI.
	RemoteKeys struct {
		URI                 string      `json:",omitempty"`
		RequestTimeoutMs    int         `json:",omitempty"`
		CacheDuration       Nanoseconds `json:",omitempty"`
		FetchAsynchronously bool        `json:",omitempty"`
		UseSNI              bool        `json:",omitempty"`
		RetryPolicy         *KeyRetry   `json:",omitempty"`
		JWKSCluster         *KeyCluster `json:",omitempty"`
	}
	// KeyRetry is the retry policy for fetching a JWKS.
	KeyRetry struct {
		NumRetries         int      `json:",omitempty"`
		RetryPolicyBackOff *BackOff `json:",omitempty"`
	}
	// BackOff sets the delay between retries.
	BackOff struct {
		BaseInterval Nanoseconds `json:",omitempty"`
		MaxInterval  Nanoseconds `json:",omitempty"`
	}
	// KeyCluster configures the Envoy cluster of the JWKS endpoint.
	KeyCluster struct {
		DiscoveryType   string      `json:",omitempty"`
		TLSCertificates *KeyTLS     `json:",omitempty"`
		ConnectTimeout  Nanoseconds `json:",omitempty"`
	}
	// KeyTLS selects the CA certificates that verify the JWKS endpoint.
	KeyTLS struct {
		CaCertificateProviderInstance *KeyTLSInstance `json:",omitempty"`
		TrustedCA                     *KeyTLSTrusted  `json:",omitempty"`
	}
	// KeyTLSInstance names a certificate provider instance.
	KeyTLSInstance struct {
		InstanceName    string `json:",omitempty"`
		CertificateName string `json:",omitempty"`
	}
	// KeyTLSTrusted is the source of a trusted CA certificate.
	KeyTLSTrusted struct {
		Filename            string `json:",omitempty"`
		EnvironmentVariable string `json:",omitempty"`
		InlineString        string `json:",omitempty"`
		InlineBytes         []byte `json:",omitempty"`
	}
	// JWTLocation is the part of a request that carries the JWT.
	JWTLocation struct {
		Header     *JWTHeader `json:",omitempty"`
		QueryParam *JWTName   `json:",omitempty"`
		Cookie     *JWTName   `json:",omitempty"`
	}
	// JWTHeader is a header that carries the JWT.
	JWTHeader struct {
		Name        string `json:",omitempty"`
		ValuePrefix string `json:",omitempty"`
		Forward     bool   `json:",omitempty"`
	}
	// JWTName is a query parameter or cookie that carries the JWT.
	JWTName struct {
		Name string `json:",omitempty"`
	}
	// JWTForwarding names the header that forwards a verified JWT's payload to the service.
	JWTForwarding struct {
		HeaderName              string `json:",omitempty"`
		PadForwardPayloadHeader bool   `json:",omitempty"`
	}
	// JWTCache limits a proxy's cache of verified JWTs.
	JWTCache struct {
		Size int `json:",omitempty"`
	}
	// ExportedService is a service and the consumers it is exported to.
	ExportedService struct {
		Name      string
		Consumers []Consumer `json:",omitempty"`
	}
	// Consumer is a peer that may import a service.
	Consumer struct {
		Peer          string `json:",omitempty" alias:"peer_name"`
		SamenessGroup string `json:",omitempty"`
	}
	// SamenessMember is a member of a sameness group.
	SamenessMember struct {
		Peer string `json:",omitempty"`
	}
)

const defaultClockSkew = 30 // seconds

func (p *Provider) canonicalize(name string) error {
	if name == "" {
		return errNoName
	}
	if p.ClockSkewSeconds == 0 {
		p.ClockSkewSeconds = defaultClockSkew
	}
	if p.JSONWebKeySet == nil {
		return invalidf("JSONWebKeySet is required")
	}
	if err := p.JSONWebKeySet.validate(); err != nil {
		return err
	}
	for i, l := range p.Locations {
		if l == nil || countSet(nonEmptyIf(l.Header != nil), nonEmptyIf(l.QueryParam != nil), nonEmptyIf(l.Cookie != nil)) != 1 {
			return invalidf("Locations[%d]: must set exactly one of: JWTLocationHeader, JWTLocationQueryParam or JWTLocationCookie", i)
		}
		if l.Header != nil && l.Header.Name == "" || l.QueryParam != nil && l.QueryParam.Name == "" || l.Cookie != nil && l.Cookie.Name == "" {
			return invalidf("Locations[%d]: Name is required", i)
		}
	}
	switch {
	case p.Forwarding != nil && p.Forwarding.HeaderName == "":
		return invalidf("Header name required for forwarding config")
	case p.ClockSkewSeconds < 0:
		return invalidf("ClockSkewSeconds must not be negative")
	case p.CacheConfig != nil && p.CacheConfig.Size < 0:
		return invalidf("CacheConfig.Size must not be negative")
	}
	return nil
}

func (k *KeySet) validate() error {
	if (k.Local == nil) == (k.Remote == nil) {
		return invalidf("Must specify exactly one of Local or Remote JSON Web key set")
	}
	if l := k.Local; l != nil {
		if (l.JWKS == "") == (l.Filename == "") {
			return invalidf("Must specify exactly one of String or filename for local keyset")
		}
		if l.JWKS != "" {
			if _, err := base64.StdEncoding.DecodeString(l.JWKS); err != nil {
				return invalidf("JWKS must be valid base64 encoded JSON")
			}
		}
		return nil
	}
	r := k.Remote
	switch uri, err := url.Parse(r.URI); {
	case r.URI == "":
		return invalidf("Remote JWKS URI is required")
	case err != nil || uri.Host == "":
		return invalidf("Remote JWKS URI is invalid: %q", r.URI)
	case r.RequestTimeoutMs < 0 || r.CacheDuration < 0:
		return invalidf("Remote JWKS: a duration must not be negative")
	case r.RetryPolicy != nil && r.RetryPolicy.NumRetries < 0:
		return invalidf("Remote JWKS: NumRetries must not be negative")
	}
	return r.JWKSCluster.validate()
}

func (c *KeyCluster) validate() error {
	if c == nil {
		return nil
	}
	if !slices.Contains([]string{"", "STRICT_DNS", "STATIC", "LOGICAL_DNS", "EDS", "ORIGINAL_DST"}, c.DiscoveryType) {
		return invalidf("JWKSCluster: %q is not a DiscoveryType", c.DiscoveryType)
	}
	if c.TLSCertificates == nil || c.TLSCertificates.TrustedCA == nil {
		return nil
	}
	ca := c.TLSCertificates.TrustedCA
	switch {
	case c.TLSCertificates.CaCertificateProviderInstance != nil:
		return invalidf("JWKSCluster.TLSCertificates: only one of CaCertificateProviderInstance and TrustedCA can be set")
	case countSet(ca.Filename, ca.EnvironmentVariable, ca.InlineString, nonEmptyIf(len(ca.InlineBytes) > 0)) != 1:
		return invalidf("JWKSCluster.TLSCertificates.TrustedCA: exactly one of Filename, EnvironmentVariable, InlineString and InlineBytes is required")
	}
	return nil
}

func (x *Exports) mentions() []string {
	var names []string
	for _, s := range x.Services {
		names = append(names, s.Name)
	}
	return names
}

func (x *Exports) canonicalize(name string) error {
	if name != defaultName {
		return invalidf("exported-services Name must be %q", defaultName)
	}
	for i, s := range x.Services {
		if s.Name == "" {
			return invalidf("Services[%d]: service name cannot be empty", i)
		}
		if len(s.Consumers) == 0 {
			return invalidf("Services[%d]: must have at least one consumer", i)
		}
		for j, c := range s.Consumers {
			switch {
			case c.SamenessGroup != "":
				return invalidf("Services[%d].Consumers[%d]: sameness-groups are an enterprise-only feature", i, j)
			case c.Peer == "":
				return invalidf("Services[%d].Consumers[%d]: must define at least one of Peer, Partition, or SamenessGroup", i, j)
			case c.Peer == wildcard:
				return invalidf("Services[%d].Consumers[%d]: exporting to all peers (wildcard) is not supported", i, j)
			}
		}
	}
	return nil
}

func (*Sameness) canonicalize(string) error {
	return invalidf("sameness-groups are an enterprise-only feature")
}
