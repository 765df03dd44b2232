package jwt

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"lictor/internal/foundation/decoding"
	"lictor/internal/foundation/sys/httptransport"
)

// A Client sends JSON requests to identity providers and token review APIs.
type Client struct{ http *http.Client }

const (
	requestTimeout  = 15 * time.Second
	maxResponseSize = 1 << 20 // bytes
)

// NewClient returns a Client that trusts the PEM certificates in ca, or the system roots if ca is "".
func NewClient(ca string) (*Client, error) {
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		tlsConfig.RootCAs = x509.NewCertPool()
		if !tlsConfig.RootCAs.AppendCertsFromPEM([]byte(ca)) {
			return nil, errors.New("no valid PEM certificate in the CA bundle")
		}
	}
	return &Client{&http.Client{Timeout: requestTimeout, CheckRedirect: checkRedirect,
		Transport: httptransport.New(httptransport.Config{Timeout: requestTimeout, TLS: tlsConfig, Proxy: http.ProxyFromEnvironment})}}, nil
}

// checkRedirect limits the number of redirects and refuses a downgrade from HTTPS.
func checkRedirect(next *http.Request, via []*http.Request) error {
	switch {
	case len(via) >= 5:
		return errors.New("stopped after 5 redirects")
	case via[0].URL.Scheme == "https" && next.URL.Scheme != "https":
		return fmt.Errorf("refused redirect from https:// to %s://", next.URL.Scheme)
	}
	return nil
}

// Get fetches a JSON document and decodes it into result.
func (c *Client) Get(ctx context.Context, address string, result any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	return c.Do(r, result)
}

// Do sends a request and decodes the JSON response into result. It honors Retry-After, so the request must be idempotent.
func (c *Client) Do(r *http.Request, result any) error {
	resp, err := c.send(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseSize+1))
	if err != nil {
		return err
	}
	if len(body) > maxResponseSize {
		return fmt.Errorf("%s returned more than %d bytes", r.URL.Host, maxResponseSize)
	}
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("%s returned %s", r.URL.Host, resp.Status)
	}
	if err := decoding.Unmarshal(body, result); err != nil {
		return fmt.Errorf("%s returned unexpected JSON: %w", r.URL.Host, err)
	}
	return nil
}
