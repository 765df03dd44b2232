package jwt

import (
	"bytes"
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/oauth2"
)

// ProviderConfig is the client configuration for an OIDC provider. ClientID and ClientSecret are required.
type ProviderConfig struct {
	ClientID, ClientSecret string
	Scopes                 []string // in addition to openid
	ACRValues              []string // accepted values of the acr claim, in order of preference; empty accepts any
}

// A Provider performs browser logins with the authorization code flow of OpenID Connect Core 1.0, section 3.1, and PKCE (RFC 7636).
// It is safe for concurrent use.
type Provider struct {
	config  ProviderConfig
	checker *Checker
}

// An AuthRequest holds the parameters of one login. The provider echoes Nonce in the ID token. Verifier is the PKCE secret, which
// only the provider sees. It proves that the party that redeems the code also started the login.
type AuthRequest struct{ RedirectURI, State, Nonce, Verifier string }

// A Callback holds the parameters with which the provider redirects the browser back. Issuer is the iss parameter of RFC 9207: ""
// if the provider sent none, and nil if the client that received the redirect does not forward it.
type Callback struct {
	Code   string
	Issuer *string
}

// NewProvider returns a Provider for the issuer at OIDCDiscoveryURL, which must be set. It does not contact the issuer. Its errors
// are ConfigErrors.
func NewProvider(c Config, p ProviderConfig, keys Keys) (*Provider, error) {
	for _, required := range []struct{ field, value string }{
		{"OIDCDiscoveryURL", c.OIDCDiscoveryURL}, {"OIDCClientID", p.ClientID}, {"OIDCClientSecret", p.ClientSecret},
	} {
		if required.value == "" {
			return nil, configErrorf(required.field, "'%s' must be set", required.field)
		}
	}
	checker, err := New(c, keys)
	if err != nil {
		return nil, err
	}
	return &Provider{p, checker}, nil
}

// AuthURL returns the URL at which the user logs in. It may block on OIDC discovery.
func (p *Provider) AuthURL(ctx context.Context, login AuthRequest) (string, error) {
	doc, err := p.checker.remote.loginDiscovery(ctx)
	if err != nil {
		return "", err
	}
	options := []oauth2.AuthCodeOption{oauth2.SetAuthURLParam("nonce", login.Nonce), oauth2.S256ChallengeOption(login.Verifier)}
	if len(p.config.ACRValues) > 0 {
		options = append(options, oauth2.SetAuthURLParam("acr_values", strings.Join(p.config.ACRValues, " ")))
	}
	return p.oauthConfig(doc, login).AuthCodeURL(login.State, options...), nil
}

func (p *Provider) oauthConfig(doc *discoveryDocument, login AuthRequest) *oauth2.Config {
	scopes := []string{"openid"}
	for _, s := range p.config.Scopes {
		if !slices.Contains(scopes, s) {
			scopes = append(scopes, s)
		}
	}
	style := oauth2.AuthStyleInHeader
	if len(doc.AuthMethods) > 0 && !slices.Contains(doc.AuthMethods, "client_secret_basic") {
		style = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{
		ClientID: p.config.ClientID, ClientSecret: p.config.ClientSecret, RedirectURL: login.RedirectURI, Scopes: scopes,
		Endpoint: oauth2.Endpoint{AuthURL: doc.Authorization, TokenURL: doc.Token, AuthStyle: style},
	}
}

// Redeem exchanges an authorization code for an ID token, validates the token and returns the mapped claims. It blocks on requests
// to the provider.
func (p *Provider) Redeem(ctx context.Context, login AuthRequest, callback Callback) (*Claims, error) {
	doc, err := p.checker.remote.loginDiscovery(ctx)
	if err != nil {
		return nil, err
	}
	if err := doc.checkCallbackIssuer(callback.Issuer); err != nil { // before the code is sent anywhere
		return nil, err
	}
	c, err := NewClient(p.checker.config.OIDCDiscoveryCACert)
	if err != nil {
		return nil, err
	}
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // never send secrets to a redirect target
	tokens, err := p.oauthConfig(doc, login).Exchange(context.WithValue(ctx, oauth2.HTTPClient, c.http), callback.Code, oauth2.VerifierOption(login.Verifier))
	var rejected *oauth2.RetrieveError
	if errors.As(err, &rejected) { // its own text includes the whole response body
		reason := cmp.Or(rejected.ErrorDescription, rejected.ErrorCode, rejected.Response.Status)
		return nil, fmt.Errorf("the provider rejected the authorization code: %.200q", reason)
	}
	if err != nil {
		return nil, fmt.Errorf("exchange authorization code: %w", err)
	}
	token, _ := tokens.Extra("id_token").(string)
	if token == "" {
		return nil, errors.New("the provider returned no ID token")
	}
	claims, err := p.checker.verify(ctx, token)
	if err != nil {
		return nil, err
	}
	if err := p.checkIDToken(claims, login); err != nil {
		return nil, err
	}
	// If user info is unavailable, fail instead of treating the claims as absent: a selector may match on a missing claim.
	if missing := p.checker.missingClaims(claims); doc.UserInfo != "" && len(missing) > 0 {
		if err := p.addUserInfo(ctx, c, doc.UserInfo, tokens.AccessToken, claims); err != nil {
			return nil, fmt.Errorf("the ID token lacks mapped claims (%s), and the provider's user info cannot be used: %w", strings.Join(missing, ", "), err)
		}
	}
	return p.checker.mapAndAssert(claims, nil)
}

// checkCallbackIssuer returns an error if the callback came from another issuer. This prevents mix-up attacks, in which a code is
// sent to the wrong one of two issuers that share a redirect URI: RFC 9207.
func (d *discoveryDocument) checkCallbackIssuer(issuer *string) error {
	switch {
	case issuer == nil || *issuer == d.Issuer:
		return nil
	case *issuer != "":
		return fmt.Errorf("the callback names a different issuer (iss): %.200q", *issuer)
	case d.SendsIssuer:
		return errors.New("the callback lacks the issuer parameter (iss) that the provider advertises")
	}
	return nil
}

// checkIDToken verifies that the claims form an ID token for this client and this login: OpenID Connect Core 1.0, sections 2 and
// 3.1.3.7.
func (p *Provider) checkIDToken(claims map[string]any, login AuthRequest) error {
	for _, name := range []string{"exp", "iat"} {
		if at, err := claimTime(claims[name]); err != nil || at.IsZero() {
			return fmt.Errorf("the ID token has no claim %q", name)
		}
	}
	if subject, _ := claims["sub"].(string); subject == "" {
		return errors.New(`the ID token has no claim "sub"`)
	}
	if !slices.Contains(claimStrings(claims["aud"]), p.config.ClientID) {
		return errors.New("invalid audience (aud) claim")
	}
	if party, ok := claims["azp"]; ok && party != p.config.ClientID {
		return errors.New("invalid authorized party (azp) claim")
	}
	nonce, _ := claims["nonce"].(string)
	if subtle.ConstantTimeCompare([]byte(nonce), []byte(login.Nonce)) != 1 {
		return errors.New("invalid nonce claim")
	}
	return p.checkACR(claims)
}

// checkACR enforces ACRValues. Requesting them is not enough, because the user can edit the authorization URL.
func (p *Provider) checkACR(claims map[string]any) error {
	acr, _ := claims["acr"].(string)
	switch {
	case len(p.config.ACRValues) == 0 || slices.Contains(p.config.ACRValues, acr):
		return nil
	case acr == "":
		return errors.New("the ID token has no authentication context (acr), which OIDCACRValues requires")
	}
	return fmt.Errorf("authentication context %.200q (acr) is not listed in OIDCACRValues", acr)
}

// addUserInfo adds the claims from the UserInfo endpoint that the ID token lacks: OpenID Connect Core 1.0, section 5.3.
func (p *Provider) addUserInfo(ctx context.Context, c *Client, address, accessToken string, claims map[string]any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+accessToken)
	var text json.RawMessage
	userInfo := map[string]any{}
	err = c.Do(r, &text)
	if err == nil {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber() // keep all digits, as for token claims
		err = d.Decode(&userInfo)
	}
	if err != nil {
		return err
	}
	if userInfo["sub"] != claims["sub"] {
		return errors.New("subject (sub) does not match the ID token")
	}
	for name, claim := range userInfo {
		if claims[name] == nil {
			claims[name] = claim
		}
	}
	return nil
}
