package jwt

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
)

// CheckDiscovery verifies that OIDCDiscoveryURL, if set, serves a discovery document for that issuer. It uses no cache.
func (c *Config) CheckDiscovery(ctx context.Context) error {
	if c.OIDCDiscoveryURL == "" {
		return nil
	}
	client, err := NewClient(c.OIDCDiscoveryCACert)
	if err == nil {
		_, err = discover(ctx, client, c.OIDCDiscoveryURL)
	}
	return err
}

func discover(ctx context.Context, c *Client, issuer string) (*discoveryDocument, error) {
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, &http.Client{Transport: jsonTransport{c}}), issuer)
	if err != nil {
		return nil, err
	}
	doc := &discoveryDocument{}
	return doc, provider.Claims(doc)
}

// jsonTransport sends go-oidc's requests through a Client. The library alone reads bodies of any size and copies error pages
// into its errors, which unauthenticated callers see.
type jsonTransport struct{ client *Client }

// RoundTrip implements http.RoundTripper.
func (t jsonTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	var body json.RawMessage
	if err := t.client.Do(r, &body); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(bytes.NewReader(body))}, nil
}

// loginDiscovery returns the discovery document of an issuer that supports browser logins.
func (r *remote) loginDiscovery(ctx context.Context) (*discoveryDocument, error) {
	if doc := r.cached().discovery; doc.supportsBrowserLogin() {
		return doc, doc.checkTLS()
	}
	if err := r.refresh(ctx); err != nil {
		return nil, err
	}
	doc := r.cached().discovery
	if !doc.supportsBrowserLogin() {
		return nil, errors.New("the OIDC discovery document needs a valid authorization_endpoint and token_endpoint")
	}
	return doc, doc.checkTLS()
}

// A discoveryDocument is an issuer's metadata: OpenID Connect Discovery 1.0, section 3.
type discoveryDocument struct {
	Issuer        string   `json:"issuer"`
	JWKSURI       string   `json:"jwks_uri"`
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	UserInfo      string   `json:"userinfo_endpoint"`
	AuthMethods   []string `json:"token_endpoint_auth_methods_supported"` // empty means client_secret_basic
	SendsIssuer   bool     `json:"authorization_response_iss_parameter_supported"`
}

// supportsBrowserLogin reports whether d has valid authorization and token endpoints. d may be nil.
func (d *discoveryDocument) supportsBrowserLogin() bool {
	return d != nil && IsHTTPURL(d.Authorization) && IsHTTPURL(d.Token)
}

// IsHTTPURL reports whether text is an HTTP or HTTPS URL with a host.
func IsHTTPURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
}

// checkTLS rejects an HTTPS issuer that advertises a plaintext endpoint, which would expose logins, codes or secrets.
func (d *discoveryDocument) checkTLS() error {
	for _, address := range []string{d.Authorization, d.Token, d.UserInfo} {
		if strings.HasPrefix(d.Issuer, "https:") && address != "" && !strings.HasPrefix(address, "https:") {
			return fmt.Errorf("the HTTPS issuer advertises the insecure endpoint %q", address)
		}
	}
	return nil
}
