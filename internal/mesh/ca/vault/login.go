package vault

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"lictor/internal/foundation/abandon"
)

// A loginField is a field of a login request. Its value is the parameter of the same name, or else the content of a file.
type loginField struct {
	name        string
	fileParam   string // the parameter that names the file
	defaultFile string
	optional    bool
}

// loginFields lists the supported auth method types.
var loginFields = map[string][]loginField{
	"approle": {
		{name: "role_id", fileParam: "role_id_file_path"},
		{name: "secret_id", fileParam: "secret_id_file_path", optional: true},
	},
	"jwt": {
		{name: "role", optional: true},
		{name: "jwt", fileParam: "path"},
	},
	"kubernetes": {
		{name: "role"},
		{name: "jwt", fileParam: "token_path", defaultFile: "/var/run/secrets/kubernetes.io/serviceaccount/token"},
	},
}

func (m *AuthMethod) param(name string) string {
	value, _ := m.Params[name].(string)
	return value
}

// file returns the file that holds the field's value, or "".
func (m *AuthMethod) file(field loginField) string {
	if m.param(field.name) != "" || field.fileParam == "" {
		return ""
	}
	return cmp.Or(m.param(field.fileParam), field.defaultFile)
}

func (m *AuthMethod) validate() error {
	fields, ok := loginFields[m.Type]
	if !ok {
		return configError("AuthMethod type %q is not supported: use approle, jwt or kubernetes, or set Token", m.Type)
	}
	for _, field := range fields {
		for _, name := range []string{field.name, field.fileParam} {
			if _, err := asString(m.Params[name]); err != nil {
				return configError("AuthMethod parameter %s: %w", name, err)
			}
		}
		if !field.optional && m.param(field.name) == "" && m.file(field) == "" {
			return configError("AuthMethod type %s requires the parameter %s", m.Type, strings.TrimSuffix(field.name+" or "+field.fileParam, " or "))
		}
	}
	return validatePath("AuthMethod.MountPath", cmp.Or(m.MountPath, m.Type))
}

// loginRequest reads the credential files again, because they are replaced while the agent runs.
func (c *Client) loginRequest(ctx context.Context) (request, error) {
	m := c.config.AuthMethod
	r := c.authRequest(http.MethodPut, strings.Trim(cmp.Or(m.MountPath, m.Type), "/")+"/login")
	r.body = map[string]any{}
	for _, field := range loginFields[m.Type] {
		value := m.param(field.name)
		if file := m.file(field); file != "" {
			content, err := abandon.Do(ctx, c.options.Files, "read "+file, func() ([]byte, error) { return c.options.ReadFile(file) })
			if err != nil {
				return request{}, fmt.Errorf("%w: cannot log in without %s: %w", ErrUnavailable, field.name, err)
			}
			value = strings.TrimSpace(string(content))
			if value == "" {
				return request{}, fmt.Errorf("%w: cannot log in without %s: %s is empty", ErrUnavailable, field.name, file)
			}
		}
		if value == "" {
			continue
		}
		r.body[field.name] = value
		if field.name != "role" {
			r.secrets = append(r.secrets, value)
		}
	}
	return r, nil
}

func (c *Client) authRequest(method, path string) request {
	return request{method: method, namespace: c.config.Namespace, path: "auth/" + path}
}

// A token is immutable.
type token struct {
	secret    string
	ttl       time.Duration // remaining when Vault reported it; 0 if the token does not expire
	expires   time.Time     // zero if the token does not expire
	renewable bool
}

func newToken(secret string, requested time.Time, seconds int64, renewable bool) *token {
	t := &token{secret: secret, renewable: renewable}
	if seconds > 0 {
		t.ttl = time.Duration(seconds) * time.Second
		t.expires = requested.Add(t.ttl)
	}
	return t
}

func (t *token) expired() bool { return !t.expires.IsZero() && !time.Now().Before(t.expires) }

// authResponse is the response to a login or a renewal.
type authResponse struct {
	Auth struct {
		ClientToken   string `json:"client_token"`
		LeaseDuration int64  `json:"lease_duration"`
		Renewable     bool   `json:"renewable"`
	} `json:"auth"`
}

// login gets a new token from the auth method, or looks up the configured token.
func (c *Client) login(ctx context.Context) (*token, error) {
	if c.config.AuthMethod == nil {
		return c.lookup(ctx, strings.TrimSpace(c.config.Token))
	}
	r, err := c.loginRequest(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.checkLockout(ctx, r); err != nil {
		return nil, err
	}
	var response authResponse
	start := time.Now()
	if err := c.send(ctx, r, "", &response); err != nil {
		return nil, c.recordFailedLogin(ctx, r, err)
	}
	if response.Auth.ClientToken == "" {
		return nil, fmt.Errorf("%w: %s: the response has no token", ErrRefused, r)
	}
	c.options.Logger.Info("logged in to Vault", "auth_method", c.config.AuthMethod.Type)
	return newToken(response.Auth.ClientToken, start, response.Auth.LeaseDuration, response.Auth.Renewable), nil
}

func (c *Client) lookup(ctx context.Context, secret string) (*token, error) {
	var response struct {
		Data struct {
			TTL        int64  `json:"ttl"`
			ExpireTime string `json:"expire_time"`
			Renewable  bool   `json:"renewable"`
		} `json:"data"`
	}
	start := time.Now()
	err := c.send(ctx, c.authRequest(http.MethodGet, "token/lookup-self"), secret, &response)
	if hasStatus(err, http.StatusForbidden) {
		return nil, fmt.Errorf("%w (the token has expired, was revoked, or may not look itself up)", err)
	}
	if err != nil {
		return nil, err
	}
	if response.Data.ExpireTime != "" {
		response.Data.TTL = max(response.Data.TTL, 1) // Vault rounds the last second down to 0
	}
	return newToken(secret, start, response.Data.TTL, response.Data.Renewable), nil
}

func (c *Client) renew(ctx context.Context, old *token) (*token, error) {
	var response authResponse
	start := time.Now()
	if err := c.send(ctx, c.authRequest(http.MethodPut, "token/renew-self"), old.secret, &response); err != nil {
		return nil, err
	}
	return newToken(old.secret, start, max(response.Auth.LeaseDuration, 1), response.Auth.Renewable), nil
}
