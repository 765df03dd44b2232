package fakevault

import (
	"net/http"
	"strings"
	"time"
)

// The credentials that every auth mount accepts: either RoleID and SecretID, or JWT.
const (
	RoleID   = "fake-role-id"
	SecretID = "fake-secret-id"
	JWT      = "fake.signed.jwt"
)

// A token from a login can be renewed for LoginTTL at a time, until it is LoginMaxTTL old.
const (
	LoginTTL    = time.Hour
	LoginMaxTTL = 24 * time.Hour
)

type token struct {
	ttl            time.Duration // 0 if the token does not expire
	expires, limit time.Time     // limit is zero for a periodic token
}

func (t *token) valid() bool { return t != nil && (t.ttl == 0 || time.Now().Before(t.expires)) }

func (t *token) renew() {
	t.expires = time.Now().Add(t.ttl)
	if !t.limit.IsZero() && t.limit.Before(t.expires) {
		t.expires = t.limit
	}
}

func (t *token) secondsLeft() int64 { return int64(max(time.Until(t.expires), 0) / time.Second) }

// Token returns a token that never expires.
func (v *Vault) Token() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	const secret = "hvs.fake-root-token"
	v.tokens[secret] = &token{}
	return secret
}

// NewToken returns a renewable token. A maxTTL of 0 makes it periodic.
func (v *Vault) NewToken(ttl, maxTTL time.Duration) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.newToken(ttl, maxTTL)
}

func (v *Vault) newToken(ttl, maxTTL time.Duration) string {
	secret, t := v.newID("hvs.fake"), &token{ttl: ttl}
	if maxTTL > 0 {
		t.limit = time.Now().Add(maxTTL)
	}
	t.renew()
	v.tokens[secret] = t
	return secret
}

// ExpireTokens invalidates every token that has a TTL.
func (v *Vault) ExpireTokens() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, t := range v.tokens {
		t.expires = time.Time{}
	}
}

// HideRole makes logins fail as they do before the role is created.
func (v *Vault) HideRole(hidden bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.roleHidden = hidden
}

// Logins counts the successful logins.
func (v *Vault) Logins() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.logins
}

func (v *Vault) handleAuth(r request) response {
	t := v.tokens[r.token]
	switch {
	case strings.HasSuffix(r.path, "/login"):
		if v.roleHidden {
			return failure(http.StatusBadRequest, "invalid role or secret ID")
		}
		if r.text("role_id") == RoleID && r.text("secret_id") == "" {
			return failure(http.StatusBadRequest, "missing secret_id")
		}
		if r.text("jwt") != JWT && (r.text("role_id") != RoleID || r.text("secret_id") != SecretID) {
			return failure(http.StatusBadRequest, "invalid credentials")
		}
		v.logins++
		return v.authResponse(v.newToken(LoginTTL, LoginMaxTTL))
	case !t.valid():
		return failure(http.StatusForbidden, "permission denied", "invalid token")
	case r.path == "auth/token/lookup-self" && t.ttl == 0:
		return data(object{"ttl": 0, "expire_time": nil, "renewable": false})
	case r.path == "auth/token/lookup-self":
		return data(object{"ttl": t.secondsLeft(), "expire_time": t.expires, "renewable": true})
	case r.path == "auth/token/renew-self" && t.ttl > 0:
		t.renew()
		return v.authResponse(r.token)
	}
	return failure(http.StatusBadRequest, "unsupported request")
}

func (v *Vault) authResponse(secret string) response {
	return response{http.StatusOK, object{"auth": object{"client_token": secret, "lease_duration": v.tokens[secret].secondsLeft(), "renewable": true}}}
}
