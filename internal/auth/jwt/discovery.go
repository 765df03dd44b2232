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

func discover(ctx context.Context, c *Client, issuer string) (*description, error) {
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, &http.Client{Transport: jsonTransport{c}}), issuer)
	if err != nil {
		return nil, err
	}
	about := &description{}
	return about, provider.Claims(about)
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

// describe returns the discovery document of an issuer that supports browser logins.
func (r *remote) describe(ctx context.Context) (*description, error) {
	if about := r.cached().about; about.loginable() {
		return about, about.checkTLS()
	}
	if err := r.refresh(ctx); err != nil {
		return nil, err
	}
	about := r.cached().about
	if !about.loginable() {
		return nil, errors.New("the OIDC discovery document needs a valid authorization_endpoint and token_endpoint")
	}
	return about, about.checkTLS()
}

// A description is what an issuer says of itself: OpenID Connect Discovery 1.0, section 3.
type description struct {
	Issuer        string   `json:"issuer"`
	JWKSURI       string   `json:"jwks_uri"`
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	UserInfo      string   `json:"userinfo_endpoint"`
	SecretBy      []string `json:"token_endpoint_auth_methods_supported"` // none: client_secret_basic
	NamesItself   bool     `json:"authorization_response_iss_parameter_supported"`
}

// loginable tells whether people can log in with a browser there.
func (d *description) loginable() bool {
	return d != nil && IsAddress(d.Authorization) && IsAddress(d.Token)
}

// IsAddress tells whether a text is an address that a browser can be sent to.
func IsAddress(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
}

// checkTLS refuses an issuer that is asked over TLS, and wants people, codes or secrets to come without.
func (d *description) checkTLS() error {
	for _, address := range []string{d.Authorization, d.Token, d.UserInfo} {
		if strings.HasPrefix(d.Issuer, "https:") && address != "" && !strings.HasPrefix(address, "https:") {
			return fmt.Errorf("the HTTPS issuer advertises the insecure endpoint %q", address)
		}
	}
	return nil
}
