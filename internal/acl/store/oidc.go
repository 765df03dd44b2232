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
)

//msgp:ignore oidcVerifier loginState
//go:generate go tool msgp -o oidc_gen.go -tests=false -io=false

// An OIDCStart asks where to send a browser that is to log in.
type OIDCStart struct {
	AuthMethod  string
	RedirectURI string            // where it comes back to, one of AllowedRedirectURIs
	ClientNonce string            // what the asker alone knows, and says again in the OIDCCallback
	Meta        map[string]string `msg:"Meta,allownil"`
}

// An OIDCAddress is where to send it.
type OIDCAddress struct{ AuthURL string }

// An OIDCCallback asks for a token for who has come back from the provider with a state and a code.
type OIDCCallback struct {
	AuthMethod, State, Code, ClientNonce string
	// Iss is the parameter of that name which the browser has come back with, "" if it had none: RFC 9207. Consul's clients
	// do not pass it on, and send nothing.
	Iss *string `json:",omitempty"`
}

// An oidcVerifier lets people in who have logged in at a provider of OpenID with a browser.
type oidcVerifier struct {
	provider  *jwt.Provider
	mapped    map[string]string // claims with one value
	redirects []string
	seal      cipher.AEAD // of states; nil: the method has no key for that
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
		if !jwt.IsAddress(uri) {
			return nil, fmt.Errorf("AllowedRedirectURIs[%d] must be an address that begins with https:// or http://", i)
		}
	}
	seal, err := stateSeal(m.LoginKey, c.OIDCClientSecret)
	if err != nil {
		return nil, err
	}
	return &oidcVerifier{provider, c.ClaimMappings, c.AllowedRedirectURIs, seal}, nil
}

func (v *oidcVerifier) Variables() []string { return auth.ClaimVariables(v.mapped) }

// Verify refuses: what people prove comes by way of OIDCCallback.
func (v *oidcVerifier) Verify(context.Context, string) (*auth.Identity, error) {
	return nil, errors.New(`auth methods of type "oidc" take no bearer token: log in with a browser`)
}

// loginTime is how long somebody may take who logs in with a browser.
const loginTime = 10 * time.Minute

// maxState bounds a state, which travels in addresses, in characters.
const maxState = 2048

// A loginState is what servers have to know of a login that has begun. The browser carries it, sealed with what only the
// servers know: so it does not matter which server is asked first and which last, and strangers who begin
// logins take no memory.
type loginState struct {
	Redirect, Nonce, Verifier string
	Client                    []byte // SHA-256 of ClientNonce
	Until                     acl.Timestamp
	Meta                      map[string]string `json:",omitempty"`
}

// loginKeySize is the length of a LoginKey, in bytes.
const loginKeySize = 32

// settleKey gives a method by which people log in with a browser the key of the one that it takes the place of, or a new one.
// What the asker has sent as such counts for nothing.
func (m *AuthMethod) settleKey(old *AuthMethod) {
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

// stateSeal makes the seal of a method's states. The client secret is part of it, so that a new one ends what has begun; it
// is never enough. Without a LoginKey there is no seal.
func stateSeal(loginKey []byte, secret string) (cipher.AEAD, error) {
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

func (s *loginState) visit(sealed string) jwt.Visit {
	return jwt.Visit{RedirectURI: s.Redirect, State: sealed, Nonce: s.Nonce, Verifier: s.Verifier}
}

// begin gives the address at which somebody logs in.
func (v *oidcVerifier) begin(ctx context.Context, q *OIDCStart) (string, error) {
	if q.ClientNonce == "" {
		return "", errors.New("no ClientNonce is set: it has to be a new random text for each login, which is sent again with the code")
	}
	if !slices.Contains(v.redirects, q.RedirectURI) {
		return "", fmt.Errorf("unauthorized RedirectURI %q: it is none of the AllowedRedirectURIs", q.RedirectURI)
	}
	client := sha256.Sum256([]byte(q.ClientNonce))
	state := loginState{Redirect: q.RedirectURI, Nonce: rand.Text(), Verifier: rand.Text() + rand.Text(),
		Client: client[:], Until: acl.TimestampOf(time.Now().Add(loginTime)), Meta: q.Meta}
	text, err := json.Marshal(&state)
	if err != nil {
		return "", err
	}
	sealed := base64.RawURLEncoding.EncodeToString(v.seal.Seal(nil, nil, text, nil))
	if len(sealed) > maxState {
		return "", errors.New("RedirectURI and Meta are too long together")
	}
	return v.provider.AuthURL(ctx, state.visit(sealed))
}

var errState = errors.New("the State is of no login that has begun here, or it has expired: log in again")

// finish gives what is proven of who has come back.
func (v *oidcVerifier) finish(ctx context.Context, q *OIDCCallback) (*auth.Identity, map[string]string, error) {
	sealed, err := base64.RawURLEncoding.DecodeString(q.State[:min(len(q.State), maxState)])
	if err != nil {
		return nil, nil, errState
	}
	text, err := v.seal.Open(nil, nil, sealed, nil)
	if err != nil {
		return nil, nil, errState
	}
	var state loginState
	if err := json.Unmarshal(text, &state); err != nil || time.Now().After(state.Until.Time()) || !slices.Contains(v.redirects, state.Redirect) {
		return nil, nil, errState
	}
	if client := sha256.Sum256([]byte(q.ClientNonce)); subtle.ConstantTimeCompare(client[:], state.Client) != 1 {
		return nil, nil, errors.New("the ClientNonce is not that of who began to log in")
	}
	proven, err := v.provider.Redeem(ctx, state.visit(q.State), jwt.Return{Code: q.Code, Issuer: q.Iss})
	if err != nil {
		return nil, nil, err
	}
	return auth.FromClaims(proven), state.Meta, nil
}

// byBrowser finds a method by which people log in with a browser.
func (s *Service) byBrowser(ctx context.Context, name string) (*AuthMethod, *oidcVerifier, error) {
	m, v, err := s.loginMethod(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	browser, ok := v.(*oidcVerifier)
	if !ok {
		return nil, nil, refuse("auth method %q is of type %q: people log in with a browser by those of type \"oidc\"", m.Name, m.Type)
	}
	if browser.seal == nil {
		return nil, nil, refuse("auth method %q comes from Consul or an older version and has no key for logins yet: an operator has to write it again, with lictor acl auth-method update -name=%[1]s", m.Name)
	}
	return m, browser, nil
}

// StartOIDC tells where to send the browser of who wants to log in. Nobody needs a token to ask.
func (s *Service) StartOIDC(ctx context.Context, _ acl.Authorizer, q *OIDCStart) (*OIDCAddress, error) {
	_, v, err := s.byBrowser(ctx, q.AuthMethod)
	if err != nil {
		return nil, err
	}
	bounded, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	address, err := v.begin(bounded, q)
	if err != nil {
		return nil, refuse("%s", err)
	}
	return &OIDCAddress{address}, nil
}

// FinishOIDC makes a token for who has logged in at the provider. Nobody needs a token to ask.
func (s *Service) FinishOIDC(ctx context.Context, _ acl.Authorizer, q *OIDCCallback) (*Token, error) {
	m, v, err := s.byBrowser(ctx, q.AuthMethod)
	if err != nil {
		return nil, err
	}
	bounded, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	p, meta, err := v.finish(bounded, q)
	if err != nil {
		return nil, refuse("%s", err)
	}
	return s.welcome(ctx, m, p, meta)
}
