package store

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"lictor/internal/acl"
	"lictor/internal/auth"
	"lictor/internal/auth/jwt"
	"lictor/internal/state"
	"lictor/internal/state/scan"
)

//msgp:ignore oidcVerifier loginState
//go:generate go tool msgp -o oidc_gen.go -tests=false -io=false

// An OIDCMethodName is the public part of an OIDC auth method.
type OIDCMethodName struct{ Name, DisplayName string }

// OIDCStart requests the authorization URL for a browser login.
type OIDCStart struct {
	AuthMethod  string
	RedirectURI string            // must be in AllowedRedirectURIs
	ClientNonce string            // secret that the client repeats in OIDCCallback
	Meta        map[string]string `msg:"Meta,allownil"`
}

// OIDCAddress is the response to OIDCStart.
type OIDCAddress struct{ AuthURL string }

// OIDCCallback exchanges the state and authorization code from the provider's redirect for a token.
type OIDCCallback struct {
	AuthMethod, State, Code, ClientNonce string
	// Iss is the iss parameter of the redirect (RFC 9207), or "" if it had none. It is nil for Consul's clients, which do not
	// forward it.
	Iss *string `json:",omitempty"`
}

// An oidcVerifier implements the OIDC authorization code flow.
type oidcVerifier struct {
	provider  *jwt.Provider
	mapped    map[string]string // ClaimMappings
	redirects []string
	aead      cipher.AEAD // encrypts loginState; nil if the method has no LoginKey
}

func newOIDC(m *AuthMethod, keys jwt.Keys) (auth.Verifier, error) {
	var c auth.JWTConfig
	if err := auth.DecodeConfig(m.Config, &c); err != nil {
		return nil, err
	}
	if len(c.JWTValidationPubKeys) > 0 || c.JWKSURL != "" || c.JWKSCACert != "" || c.BoundIssuer != "" ||
		c.ExpirationLeeway != 0 || c.NotBeforeLeeway != 0 || c.ClockSkewLeeway != 0 {
		return nil, errors.New(`'JWTValidationPubKeys', 'JWKSURL', 'JWKSCACert', 'BoundIssuer' and the leeways must not be set for type "oidc"`)
	}
	provider, err := jwt.NewProvider(c.Config, jwt.ProviderConfig{ClientID: c.OIDCClientID, ClientSecret: c.OIDCClientSecret,
		Scopes: c.OIDCScopes, ACRValues: c.OIDCACRValues}, keys)
	if err != nil {
		return nil, fmt.Errorf(`%w for type "oidc"`, err)
	}
	if len(c.AllowedRedirectURIs) == 0 {
		return nil, errors.New(`'AllowedRedirectURIs' must be set for type "oidc"`)
	}
	for i, uri := range c.AllowedRedirectURIs {
		if !jwt.IsHTTPURL(uri) {
			return nil, fmt.Errorf("AllowedRedirectURIs[%d] must be a URL that begins with https:// or http://", i)
		}
	}
	aead, err := newStateCipher(m.LoginKey, c.OIDCClientSecret)
	if err != nil {
		return nil, err
	}
	return &oidcVerifier{provider, c.ClaimMappings, c.AllowedRedirectURIs, aead}, nil
}

// Variables implements the Verifier interface.
func (v *oidcVerifier) Variables() []string { return auth.ClaimVariables(v.mapped) }

// Verify always fails: OIDC logins use OIDCCallback.
func (v *oidcVerifier) Verify(context.Context, string) (*auth.Identity, error) {
	return nil, errors.New(`auth methods of type "oidc" take no bearer token: log in with a browser`)
}

// loginStateTTL is how long a user has to complete a browser login.
const loginStateTTL = 10 * time.Minute

// maxState limits the length of the state URL parameter.
const maxState = 2048

// A loginState describes a pending login. It travels encrypted in the state parameter, so any server can complete the
// login and unauthenticated clients consume no server memory.
type loginState struct {
	Redirect, Nonce, Verifier string
	Client                    []byte // SHA-256 of ClientNonce
	Until                     acl.Timestamp
	Meta                      map[string]string `json:",omitempty"`
}

// loginKeySize is the length of a LoginKey, in bytes.
const loginKeySize = 32

// assignLoginKey keeps the existing key of an OIDC method or generates one. It ignores any key in the request.
func (m *AuthMethod) assignLoginKey(old *AuthMethod) {
	m.LoginKey = nil
	switch {
	case m.Type != "oidc":
	case old != nil && len(old.LoginKey) == loginKeySize:
		m.LoginKey = old.LoginKey
	default:
		m.LoginKey = make([]byte, loginKeySize)
		rand.Read(m.LoginKey)
	}
}

// newStateCipher derives the state cipher from the login key and client secret, so rotating the secret invalidates pending
// logins. It returns nil without a login key.
func newStateCipher(loginKey []byte, secret string) (cipher.AEAD, error) {
	if len(loginKey) != loginKeySize {
		return nil, nil
	}
	key, err := hkdf.Key(sha256.New, slices.Concat(loginKey, []byte(secret)), nil, "lictor: state of a login by OpenID", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (s *loginState) visit(sealed string) jwt.AuthRequest {
	return jwt.AuthRequest{RedirectURI: s.Redirect, State: sealed, Nonce: s.Nonce, Verifier: s.Verifier}
}

// begin returns the provider's authorization URL.
func (v *oidcVerifier) begin(ctx context.Context, q *OIDCStart) (string, error) {
	if q.ClientNonce == "" {
		return "", errors.New("no ClientNonce is set: generate a random value for each login and repeat it in the callback")
	}
	if !slices.Contains(v.redirects, q.RedirectURI) {
		return "", fmt.Errorf("unauthorized RedirectURI %q: not listed in AllowedRedirectURIs", q.RedirectURI)
	}
	client := sha256.Sum256([]byte(q.ClientNonce))
	state := loginState{Redirect: q.RedirectURI, Nonce: rand.Text(), Verifier: rand.Text() + rand.Text(),
		Client: client[:], Until: acl.TimestampOf(time.Now().Add(loginStateTTL)), Meta: q.Meta}
	text, err := json.Marshal(&state)
	if err != nil {
		return "", err
	}
	sealed := base64.RawURLEncoding.EncodeToString(v.aead.Seal(nil, nil, text, nil))
	if len(sealed) > maxState {
		return "", errors.New("RedirectURI and Meta are too long together")
	}
	return v.provider.AuthURL(ctx, state.visit(sealed))
}

var errState = errors.New("the OIDC State is invalid or has expired: log in again")

// finish validates a callback and returns the identity and the login's metadata.
func (v *oidcVerifier) finish(ctx context.Context, q *OIDCCallback) (*auth.Identity, map[string]string, error) {
	sealed, err := base64.RawURLEncoding.DecodeString(q.State[:min(len(q.State), maxState)])
	if err != nil {
		return nil, nil, errState
	}
	text, err := v.aead.Open(nil, nil, sealed, nil)
	if err != nil {
		return nil, nil, errState
	}
	var state loginState
	if err := json.Unmarshal(text, &state); err != nil || time.Now().After(state.Until.Time()) || !slices.Contains(v.redirects, state.Redirect) {
		return nil, nil, errState
	}
	if client := sha256.Sum256([]byte(q.ClientNonce)); subtle.ConstantTimeCompare(client[:], state.Client) != 1 {
		return nil, nil, errors.New("the ClientNonce does not match the one that started the login")
	}
	claims, err := v.provider.Redeem(ctx, state.visit(q.State), jwt.Callback{Code: q.Code, Issuer: q.Iss})
	if err != nil {
		return nil, nil, err
	}
	return auth.FromClaims(claims, v.mapped), state.Meta, nil
}

// oidcMethod returns the named OIDC auth method and its verifier.
func (s *Service) oidcMethod(ctx context.Context, name string) (*AuthMethod, *oidcVerifier, error) {
	m, v, err := s.loginMethod(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	browser, ok := v.(*oidcVerifier)
	if !ok {
		return nil, nil, errorf("auth method %q is of type %q: browser login requires type \"oidc\"", m.Name, m.Type)
	}
	if browser.aead == nil {
		return nil, nil, errorf("auth method %q comes from Consul or an older version and has no login key: generate one with lictor acl auth-method update -name=%[1]s", m.Name)
	}
	return m, browser, nil
}

// ListOIDC returns the names of the OIDC auth methods for a login form. It requires no permission.
func (s *Service) ListOIDC(ctx context.Context, _ acl.Authorizer, _ *struct{}) ([]*OIDCMethodName, error) {
	if !s.enforced() {
		return nil, acl.ErrDisabled
	}
	return scan.Value(ctx, s.Log.DB(), nil, oidcMethodNames)
}

func oidcMethodNames(tx *state.Tx) ([]*OIDCMethodName, error) {
	names := []*OIDCMethodName{}
	for m := range AuthMethods.All(tx) {
		if m.Type == "oidc" {
			names = append(names, &OIDCMethodName{m.Name, m.DisplayName})
		}
	}
	return names, nil
}

// StartOIDC returns the authorization URL for a browser login. It requires no permission.
func (s *Service) StartOIDC(ctx context.Context, _ acl.Authorizer, q *OIDCStart) (*OIDCAddress, error) {
	_, v, err := s.oidcMethod(ctx, q.AuthMethod)
	if err != nil {
		return nil, err
	}
	bounded, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	address, err := v.begin(bounded, q)
	if err != nil {
		return nil, errorf("%s", err)
	}
	return &OIDCAddress{address}, nil
}

// FinishOIDC completes a browser login and creates its token. It requires no permission.
func (s *Service) FinishOIDC(ctx context.Context, _ acl.Authorizer, q *OIDCCallback) (*Token, error) {
	m, v, err := s.oidcMethod(ctx, q.AuthMethod)
	if err != nil {
		return nil, err
	}
	bounded, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	p, meta, err := v.finish(bounded, q)
	if err != nil {
		return nil, errorf("%s", err)
	}
	return s.issueToken(ctx, m, p, meta)
}
