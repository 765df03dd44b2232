package config

import (
	"net/netip"
	"os"
	"slices"
	"time"
)

// Auto configures auto-encrypt and auto-config, with which clients obtain certificates and configuration from the
// servers.
type Auto struct {
	Encrypt AutoEncrypt `config:"auto_encrypt"`
	Config  AutoConfig  `config:"auto_config"`
}

// AutoEncrypt configures how a client agent obtains its certificate.
type AutoEncrypt struct {
	TLS      bool     `config:"tls" debug:"AutoEncryptTLS"`            // on clients: request a certificate from the servers
	DNSSAN   []string `config:"dns_san" debug:"AutoEncryptDNSSAN"`     // additional DNS SANs for the certificate
	IPSAN    []string `config:"ip_san" debug:"AutoEncryptIPSAN"`       // additional IP SANs for the certificate
	AllowTLS bool     `config:"allow_tls" debug:"AutoEncryptAllowTLS"` // on servers: accept auto-encrypt requests
}

// AutoConfig configures how a client agent obtains its settings.
type AutoConfig struct {
	Enabled       bool              `config:"enabled"`          // request configuration from the servers
	IntroToken    string            `config:"intro_token"`      // JWT that authorizes the request; the CONSUL_INTRO_TOKEN environment variable takes precedence
	IntroFile     string            `config:"intro_token_file"` // file containing the JWT, read if no other source sets it
	Servers       []string          `config:"server_addresses"` // addresses or cloud auto-join queries of the servers to request configuration from
	DNSSANs       []string          `config:"dns_sans"`         // additional DNS SANs for the certificate
	IPSANs        []string          `config:"ip_sans"`          // additional IP SANs for the certificate
	Authorization AutoAuthorization `config:"authorization"`
}

// AutoAuthorization configures how servers authorize auto-config requests.
type AutoAuthorization struct {
	Enabled bool       `config:"enabled"` // accept auto-config requests
	Static  AutoStatic `config:"static"`
}

// AutoStatic configures the validation of intro tokens.
type AutoStatic struct {
	Assertions   []string          `config:"claim_assertions"`        // expressions that the JWT claims must satisfy
	AllowReuse   bool              `config:"allow_reuse"`             // let a JWT be used more than once
	Algorithms   []string          `config:"jwt_supported_algs"`      // signature algorithms that are accepted
	Audiences    []string          `config:"bound_audiences"`         // audiences that are accepted
	Mappings     map[string]string `config:"claim_mappings"`          // maps claims to names used in assertions
	ListMappings map[string]string `config:"list_claim_mappings"`     // maps list claims to names used in assertions
	DiscoveryURL string            `config:"oidc_discovery_url"`      // OIDC discovery URL
	DiscoveryCA  string            `config:"oidc_discovery_ca_cert"`  // CA certificate for verifying the URL
	JWKSURL      string            `config:"jwks_url"`                // JWKS URL
	JWKSCA       string            `config:"jwks_ca_cert"`            // CA certificate for verifying the URL
	Keys         []string          `config:"jwt_validation_pub_keys"` // public keys for verifying JWT signatures
	Issuer       string            `config:"bound_issuer"`            // issuer that is accepted
	ExpirySlack  string            `config:"expiration_leeway"`       // validity of a JWT with no exp claim; negative means none (default 150s)
	NotBefore    string            `config:"not_before_leeway"`       // validity before expiry of a JWT with no start time; negative means none (default 150s)
	ClockSkew    string            `config:"clock_skew_leeway"`       // allowed clock skew; negative means none (default 60s)

	Leeways struct{ Expiration, NotBefore, ClockSkew time.Duration } `config:"-"` // the three leeways, parsed; 0 means the default
}

func (a *Auto) check(r *report, server bool) {
	if a.Encrypt.TLS && server {
		r.reject("auto_encrypt.tls", "is for clients only: set auto_encrypt.allow_tls on servers")
	}
	a.Encrypt.IPSAN = validIPs(r, "auto_encrypt.ip_san", a.Encrypt.IPSAN)
	a.Config.IPSANs = validIPs(r, "auto_config.ip_sans", a.Config.IPSANs)
	if a.Encrypt.AllowTLS && !server {
		r.reject("auto_encrypt.allow_tls", "is for servers only: set auto_encrypt.tls on clients")
	}
	if a.Config.Enabled && server {
		r.reject("auto_config.enabled", "is for clients only: set auto_config.authorization.enabled on servers")
	}
	if a.Config.Authorization.Enabled && !server {
		r.reject("auto_config.authorization.enabled", "is for servers only")
	}
	if a.Config.Enabled {
		a.Config.check(r)
	}
	a.Config.Authorization.Static.check(r)
	if a.Config.Enabled && a.Encrypt.TLS {
		r.reject("auto_config.enabled", "cannot be used together with auto_encrypt.tls")
	}
}

// validIPs drops the entries that are not IP addresses, with a warning.
func validIPs(r *report, key string, texts []string) []string {
	return slices.DeleteFunc(texts, func(text string) bool {
		_, err := netip.ParseAddr(text)
		if err != nil {
			r.warnKey(key, "ignoring %q: not an IP address", text)
		}
		return err != nil
	})
}

// IntroTokenEnv is the environment variable that overrides the configured intro token.
const IntroTokenEnv = "CONSUL_INTRO_TOKEN"

// check requires an intro token and a server address.
func (c *AutoConfig) check(r *report) {
	if c.IntroToken == "" && c.IntroFile == "" && os.Getenv(IntroTokenEnv) == "" {
		r.reject("auto_config.enabled", "needs intro_token, intro_token_file or the environment variable %s", IntroTokenEnv)
	}
	c.Servers = joinAddresses(r, "auto_config.server_addresses", c.Servers)
	if len(c.Servers) == 0 {
		r.reject("auto_config.server_addresses", "must list at least one server")
	}
}

func (s *AutoStatic) check(r *report) {
	for _, leeway := range []struct {
		key, text string
		into      *time.Duration
	}{{"expiration_leeway", s.ExpirySlack, &s.Leeways.Expiration}, {"not_before_leeway", s.NotBefore, &s.Leeways.NotBefore}, {"clock_skew_leeway", s.ClockSkew, &s.Leeways.ClockSkew}} {
		if leeway.text == "" {
			continue
		}
		var err error
		if *leeway.into, err = time.ParseDuration(leeway.text); err != nil {
			r.reject("auto_config.authorization.static."+leeway.key, "is %q, which is not a duration such as \"60s\"", leeway.text)
		}
	}
}

// ValidNodeName reports whether name is allowed as the node name in an auto-config request.
func ValidNodeName(name string) bool { return onlyOf(name, ".-_") && len(name) <= 128 }
