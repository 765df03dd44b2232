package vault

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/sys/socket"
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
	// Files limits the reads of files. Clients that replace each other must share it. The default is NewFileRunner().
	Files *abandon.Runner
	// Trusted reports whether this server's own configuration chose the address. Only then may it be a Unix socket, or be shown the
	// environment's client certificate. The default is false.
	Trusted func() bool
	// MustVerify makes the client ignore VAULT_SKIP_VERIFY.
	MustVerify bool
	// LoginHint returns advice to add to the error when Vault refuses the credentials, or "".
	LoginHint func() string
}

// A Client calls Vault. It is safe for concurrent use.
type Client struct {
	config  Config
	options Options
	api     *api.Client
	routes  *routes
	tokens  *tokenSource
	lockout lockoutGuard // used only by the goroutine of tokens
	closed  context.Context
	cancel  context.CancelFunc
}

// New returns a client without contacting Vault. The client logs in at its first call, and renews its token until Close.
// ctx ends only the wait for the TLS files.
func New(ctx context.Context, config Config, options Options) (*Client, error) {
	if err := config.Validate(false); err != nil {
		return nil, err
	}
	options.Logger = cmp.Or(options.Logger, slog.New(slog.DiscardHandler))
	if options.Dial == nil {
		options.Dial = new(socket.Dialer).DialContext
	}
	if options.ReadFile == nil {
		options.ReadFile = ReadFile
	}
	if options.Files == nil {
		options.Files = NewFileRunner()
	}
	if options.Trusted == nil {
		options.Trusted = func() bool { return false }
	}
	c := &Client{config: config, options: options}
	if _, err := c.tlsConfig(ctx, environment{}); err != nil {
		return nil, configError("%w", err)
	}
	c.routes = &routes{client: c, direct: c.newTransport(environment{})}
	var err error
	if c.api, c.routes.env, err = newAPIClient(c.routes, options.Logger); err != nil {
		return nil, configError("%w", err)
	}
	c.closed, c.cancel = context.WithCancel(context.Background())
	c.tokens = &tokenSource{client: c, requests: make(chan tokenRequest)}
	go c.tokens.run(c.closed)
	return c, nil
}

// Close cancels the calls in flight and stops renewing the token. It does not wait, and does not revoke the token.
func (c *Client) Close() {
	c.cancel()
	c.routes.closeIdle()
}

// RetryLogin lets the next call log in at once after a failure, unless that could make Vault lock the role.
func (c *Client) RetryLogin() { c.tokens.retry.Store(true) }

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

// url returns the URL of a path after /v1/.
func (c *Client) url(path string) string {
	if c.config.socket() != "" {
		return "http://localhost/v1/" + path
	}
	return strings.TrimRight(c.config.Address, "/") + "/v1/" + path
}

// roundTrip sends r with Vault's client, which follows one redirect of a standby.
func (c *Client) roundTrip(ctx context.Context, r request, token string) (status int, body []byte, err error) {
	target, err := url.Parse(c.url(r.path))
	if err != nil {
		return 0, nil, err
	}
	// Client.NewRequest would add VAULT_TOKEN, VAULT_WRAP_TTL and VAULT_HEADERS.
	req := &api.Request{Method: r.method, URL: target, Params: target.Query(), ClientToken: token,
		Headers: http.Header{api.RequestHeaderName: {"true"}}} // Vault Proxy can require it
	if r.body != nil {
		if err := req.SetJSONBody(r.body); err != nil {
			return 0, nil, err
		}
	}
	//lint:ignore SA1019 The replacements take the token from the client, and quote responses in their errors.
	response, err := c.api.WithNamespace(r.namespace).RawRequestWithContext(ctx, req)
	if _, refused := errors.AsType[*api.ResponseError](err); err != nil && !refused {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}
