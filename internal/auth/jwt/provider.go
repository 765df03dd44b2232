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

// ProviderConfig is how a provider of OpenID knows us, and what it is asked for. All but the scopes and ACRValues is needed.
type ProviderConfig struct {
	ClientID, ClientSecret string
	Scopes                 []string // besides openid
	ACRValues              []string // how people have to authenticate, the best way first; none is any. The claim acr tells how they did
}

// A Provider is an issuer at which people log in with a browser: the authorization code flow of OpenID Connect Core 1.0,
// section 3.1, with the proof keys of RFC 7636. It may be used by several goroutines.
type Provider struct {
	config  ProviderConfig
	checker *Checker
}

// A Visit is one login at a provider: where the browser is sent from there, and what only that login has. Nonce comes back
// inside the token, and Verifier, which nobody sees but the provider, proves that who began redeems.
type Visit struct{ RedirectURI, State, Nonce, Verifier string }

// A Return is what the browser comes back with: a code, and the name of who sends it (iss, RFC 9207), "" if there was none.
// Issuer is nil where whoever has met the browser does not pass that on.
type Return struct {
	Code   string
	Issuer *string
}

// NewProvider makes a Provider of the issuer at OIDCDiscoveryURL, which must be set. It connects to nothing. Its errors are
// ConfigErrors.
func NewProvider(c Config, p ProviderConfig, keys Keys) (*Provider, error) {
	for _, needed := range []struct{ field, value string }{
		{"OIDCDiscoveryURL", c.OIDCDiscoveryURL}, {"OIDCClientID", p.ClientID}, {"OIDCClientSecret", p.ClientSecret},
	} {
		if needed.value == "" {
			return nil, wrong(needed.field, "'%s' must be set", needed.field)
		}
	}
	checker, err := New(c, keys)
	if err != nil {
		return nil, err
	}
	return &Provider{p, checker}, nil
}

// AuthURL is where the browser is to go. It may block while the provider is asked where that is.
func (p *Provider) AuthURL(ctx context.Context, v Visit) (string, error) {
	about, err := p.checker.remote.describe(ctx)
	if err != nil {
		return "", err
	}
	options := []oauth2.AuthCodeOption{oauth2.SetAuthURLParam("nonce", v.Nonce), oauth2.S256ChallengeOption(v.Verifier)}
	if len(p.config.ACRValues) > 0 {
		options = append(options, oauth2.SetAuthURLParam("acr_values", strings.Join(p.config.ACRValues, " ")))
	}
	return p.client(about, v).AuthCodeURL(v.State, options...), nil
}

func (p *Provider) client(about *description, v Visit) *oauth2.Config {
	scopes := []string{"openid"}
	for _, s := range p.config.Scopes {
		if !slices.Contains(scopes, s) {
			scopes = append(scopes, s)
		}
	}
	style := oauth2.AuthStyleInHeader
	if len(about.SecretBy) > 0 && !slices.Contains(about.SecretBy, "client_secret_basic") {
		style = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{
		ClientID: p.config.ClientID, ClientSecret: p.config.ClientSecret, RedirectURL: v.RedirectURI, Scopes: scopes,
		Endpoint: oauth2.Endpoint{AuthURL: about.Authorization, TokenURL: about.Token, AuthStyle: style},
	}
}

// Redeem returns what the provider asserts of who has come back from there with a code. It blocks while the provider is asked.
func (p *Provider) Redeem(ctx context.Context, v Visit, back Return) (*Claims, error) {
	about, err := p.checker.remote.describe(ctx)
	if err != nil {
		return nil, err
	}
	if err := about.sent(back.Issuer); err != nil { // before anybody is told the code
		return nil, err
	}
	c, err := NewClient(p.checker.config.OIDCDiscoveryCACert)
	if err != nil {
		return nil, err
	}
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // secrets go nowhere else
	granted, err := p.client(about, v).Exchange(context.WithValue(ctx, oauth2.HTTPClient, c.http), back.Code, oauth2.VerifierOption(v.Verifier))
	var refused *oauth2.RetrieveError
	if errors.As(err, &refused) { // whose text has the whole answer
		why := cmp.Or(refused.ErrorDescription, refused.ErrorCode, refused.Response.Status)
		return nil, fmt.Errorf("the provider rejected the authorization code: %.200q", why)
	}
	if err != nil {
		return nil, fmt.Errorf("exchange authorization code: %w", err)
	}
	token, _ := granted.Extra("id_token").(string)
	if token == "" {
		return nil, errors.New("the provider returned no ID token")
	}
	all, err := p.checker.verify(ctx, token)
	if err != nil {
		return nil, err
	}
	if err := p.belongs(all, v); err != nil {
		return nil, err
	}
	// What is not known of somebody is never taken for what is not so: a selector may want a claim to be missing.
	if missing := p.checker.missing(all); about.UserInfo != "" && len(missing) > 0 {
		if err := p.addUserInfo(ctx, c, about.UserInfo, granted.AccessToken, all); err != nil {
			return nil, fmt.Errorf("the ID token lacks mapped claims (%s), and the provider's user info cannot be used: %w", strings.Join(missing, ", "), err)
		}
	}
	return p.checker.conclude(all, nil)
}

// sent tells whether a browser that comes back can have been sent by this issuer. Another one that shares our address with it may
// want to be told its code: RFC 9207.
func (d *description) sent(issuer *string) error {
	switch {
	case issuer == nil || *issuer == d.Issuer:
		return nil
	case *issuer != "":
		return fmt.Errorf("the callback names a different issuer (iss): %.200q", *issuer)
	case d.NamesItself:
		return errors.New("the callback lacks the issuer parameter (iss) that the provider advertises")
	}
	return nil
}

// belongs tells whether an ID token is one, and was made for us and for this login: OpenID Connect Core 1.0, sections 2 and 3.1.3.7.
func (p *Provider) belongs(all map[string]any, v Visit) error {
	for _, name := range []string{"exp", "iat"} {
		if at, err := moment(all[name]); err != nil || at.IsZero() {
			return fmt.Errorf("the ID token has no claim %q", name)
		}
	}
	if subject, _ := all["sub"].(string); subject == "" {
		return errors.New(`the ID token has no claim "sub"`)
	}
	if !slices.Contains(texts(all["aud"]), p.config.ClientID) {
		return errors.New("invalid audience (aud) claim")
	}
	if party, ok := all["azp"]; ok && party != p.config.ClientID {
		return errors.New("invalid authorized party (azp) claim")
	}
	nonce, _ := all["nonce"].(string)
	if subtle.ConstantTimeCompare([]byte(nonce), []byte(v.Nonce)) != 1 {
		return errors.New("invalid nonce claim")
	}
	return p.checkWay(all)
}

// checkWay tells whether somebody has authenticated as is wanted. Providers are only asked for that, by an address that the
// browser's user can change.
func (p *Provider) checkWay(all map[string]any) error {
	way, _ := all["acr"].(string)
	switch {
	case len(p.config.ACRValues) == 0 || slices.Contains(p.config.ACRValues, way):
		return nil
	case way == "":
		return errors.New("the ID token has no authentication context (acr), which OIDCACRValues requires")
	}
	return fmt.Errorf("authentication context %.200q (acr) is not listed in OIDCACRValues", way)
}

// addUserInfo adds the claims that the provider's endpoint of that name has beyond those of the ID token: OpenID Connect
// Core 1.0, section 5.3.
func (p *Provider) addUserInfo(ctx context.Context, c *Client, address, accessToken string, all map[string]any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+accessToken)
	var text json.RawMessage
	more := map[string]any{}
	err = c.Do(r, &text)
	if err == nil {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber() // as the claims of tokens are read: numbers keep all their digits
		err = d.Decode(&more)
	}
	if err != nil {
		return err
	}
	if more["sub"] != all["sub"] {
		return errors.New("subject (sub) does not match the ID token")
	}
	for name, claim := range more {
		if all[name] == nil {
			all[name] = claim
		}
	}
	return nil
}
