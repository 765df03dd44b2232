package vault

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"
)

// Limits of one HTTP request.
const (
	requestTimeout  = 10 * time.Second
	maxResponseSize = 1 << 20
)

// Options are a client's dependencies. All are optional.
type Options struct {
	Logger *slog.Logger
	// Dial opens a connection to Vault. The default uses TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// ReadFile reads credentials at each login, and certificates and keys for each connection. The default is ReadFile.
	ReadFile func(path string) ([]byte, error)
}

// A Client calls Vault. It is safe for concurrent use.
type Client struct {
	config  Config
	options Options
	http    *http.Client
	tokens  *tokenSource
	lockout lockoutGuard // used only by the goroutine of tokens
	closed  context.Context
	cancel  context.CancelFunc
}

// New returns a client without contacting Vault. The client logs in at its first call, and renews its token until Close.
func New(config Config, options Options) (*Client, error) {
	if err := config.Validate(false); err != nil {
		return nil, err
	}
	options.Logger = cmp.Or(options.Logger, slog.New(slog.DiscardHandler))
	if options.Dial == nil {
		options.Dial = new(net.Dialer).DialContext
	}
	if options.ReadFile == nil {
		options.ReadFile = ReadFile
	}
	c := &Client{config: config, options: options}
	if _, err := c.tlsConfig(); err != nil {
		return nil, configError("%w", err)
	}
	c.http = &http.Client{
		Transport: &http.Transport{
			DialContext: c.dial, DialTLSContext: c.dialTLS,
			MaxConnsPerHost: 32, MaxIdleConnsPerHost: 8, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10,
		},
		// A redirect would take the token, or the body of a login, to a server that the operator did not configure.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	c.closed, c.cancel = context.WithCancel(context.Background())
	c.tokens = &tokenSource{client: c, requests: make(chan tokenRequest)}
	go c.tokens.run(c.closed)
	return c, nil
}

// Close cancels the calls in flight and stops renewing the token. It does not wait, and does not revoke the token.
func (c *Client) Close() {
	c.cancel()
	c.http.CloseIdleConnections()
}

// Login returns nil if the client has a token or can get one.
func (c *Client) Login(ctx context.Context) error {
	_, err := c.tokens.get(ctx, nil)
	return err
}

// TokenExpiry returns when the latest token expires. It returns false before the first login, and for a token without a TTL.
func (c *Client) TokenExpiry() (time.Time, bool) {
	t := c.tokens.current.Load()
	if t == nil {
		return time.Time{}, false
	}
	return t.expires, !t.expires.IsZero()
}

// TokenTTL returns the longest TTL that the latest token has had, or 0. Renewals that its maximum TTL cuts short do not lower it.
func (c *Client) TokenTTL() time.Duration { return time.Duration(c.tokens.longestTTL.Load()) }

// A request is one call of Vault's HTTP API.
type request struct {
	method, namespace string
	path              string // after /v1/
	body              map[string]any
	secrets           []string // removed from error texts
}

func (r request) String() string { return r.method + " " + r.path }

// call sends r with the client's token, and once more with a new token if Vault no longer accepts that one.
func (c *Client) call(ctx context.Context, r request, result any) error {
	used, err := c.tokens.get(ctx, nil)
	if err != nil {
		return err
	}
	denied := c.send(ctx, r, used.secret, result)
	if !hasStatus(denied, http.StatusForbidden) {
		return denied
	}
	replacement, err := c.tokens.get(ctx, used)
	if err != nil {
		return err
	}
	if replacement.secret == used.secret {
		return denied
	}
	return c.send(ctx, r, replacement.secret, result)
}

// send sends r once. It decodes the response into result as JSON, unless result is nil or a *string.
func (c *Client) send(ctx context.Context, r request, token string, result any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	defer context.AfterFunc(c.closed, cancel)()
	if token != "" {
		r.secrets = append([]string{token}, r.secrets...)
	}
	status, body, err := c.roundTrip(ctx, r, token)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if status != http.StatusOK && status != http.StatusNoContent {
		return errorFromResponse(r, status, body)
	}
	switch result := result.(type) {
	case nil:
	case *string:
		*result = string(body)
	default:
		if json.Unmarshal(body, result) != nil { // the decoder's error could quote a credential
			return fmt.Errorf("%w: %s: malformed response", ErrUnavailable, r)
		}
	}
	return nil
}

func (c *Client) roundTrip(ctx context.Context, r request, token string) (status int, body []byte, err error) {
	if r.body != nil {
		body, err = json.Marshal(r.body)
		if err != nil {
			return 0, nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, r.method, strings.TrimRight(c.config.Address, "/")+"/v1/"+r.path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("X-Vault-Request", "true") // Vault Proxy can require it
	if token != "" {
		req.Header.Set("X-Vault-Token", token)
	}
	if r.namespace != "" {
		req.Header.Set("X-Vault-Namespace", r.namespace)
	}
	response, err := c.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxResponseSize+1))
	if err != nil {
		return 0, nil, fmt.Errorf("%s: %w", r, err)
	}
	if len(body) > maxResponseSize {
		return 0, nil, fmt.Errorf("%s: the response is larger than %d bytes", r, maxResponseSize)
	}
	return response.StatusCode, body, nil
}
