package jwt

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// A Client asks the systems that vouch for others: issuers of tokens, and those that review them.
type Client struct{ http *http.Client }

const (
	answerTime = 15 * time.Second
	maxAnswer  = 1 << 20 // bytes
)

// NewClient makes a Client that trusts some certificates, in PEM; "" are those of the system.
func NewClient(ca string) (*Client, error) {
	settings := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		settings.RootCAs = x509.NewCertPool()
		if !settings.RootCAs.AppendCertsFromPEM([]byte(ca)) {
			return nil, errors.New("no valid PEM certificate in the CA bundle")
		}
	}
	return &Client{&http.Client{Timeout: answerTime, CheckRedirect: checkRedirect,
		Transport: &http.Transport{TLSClientConfig: settings, Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}}}, nil
}

// checkRedirect keeps what is asked for over TLS from being answered without.
func checkRedirect(next *http.Request, asked []*http.Request) error {
	switch {
	case len(asked) >= 5:
		return errors.New("stopped after 5 redirects")
	case asked[0].URL.Scheme == "https" && next.URL.Scheme != "https":
		return fmt.Errorf("refused redirect from https:// to %s://", next.URL.Scheme)
	}
	return nil
}

// Get reads a JSON document.
func (c *Client) Get(ctx context.Context, address string, into any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	return c.Do(r, into)
}

// Do sends a request and reads the JSON that it is answered with. It honors Retry-After, so the request must be idempotent.
func (c *Client) Do(r *http.Request, into any) error {
	answer, err := c.send(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer+1))
	if err != nil {
		return err
	}
	if len(body) > maxAnswer {
		return fmt.Errorf("%s returned more than %d bytes", r.URL.Host, maxAnswer)
	}
	if answer.StatusCode/100 != 2 {
		return fmt.Errorf("%s returned %s", r.URL.Host, answer.Status)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("%s returned unexpected JSON: %w", r.URL.Host, err)
	}
	return nil
}
