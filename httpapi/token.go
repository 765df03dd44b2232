package httpapi

import (
	"context"
	"net/http"
	"strings"
)

// defaultTokenKey is the context key of the agent's default token, on a request whose client sent no token.
type defaultTokenKey struct{}

// requestToken returns the request's ACL token: the client's own, or else the default token that withDefaultToken has added.
func requestToken(r *http.Request) string {
	if t := clientToken(r); t != "" {
		return t
	}
	t, _ := r.Context().Value(defaultTokenKey{}).(string)
	return t
}

// clientToken returns the token that the client sent, or "". In Consul's order, it tries ?token, X-Consul-Token and a bearer token.
func clientToken(r *http.Request) string {
	if strings.Contains(r.URL.RawQuery, "token=") {
		if t := parameters(r).Get("token"); t != "" {
			return t
		}
	}
	if t := r.Header["X-Consul-Token"]; len(t) > 0 && t[0] != "" {
		return t[0]
	}
	if a := r.Header.Get("Authorization"); a != "" {
		if scheme, t, _ := strings.Cut(strings.TrimSpace(a), " "); strings.EqualFold(scheme, "Bearer") {
			return strings.TrimSpace(t)
		}
	}
	return ""
}

// withDefaultToken returns r if it has a token, and otherwise a copy with the agent's default token.
func (s *Server) withDefaultToken(r *http.Request) *http.Request {
	if s.DefaultToken == nil {
		return r
	}
	t := s.DefaultToken()
	if t == "" || requestToken(r) != "" {
		return r
	}
	return r.WithContext(context.WithValue(r.Context(), defaultTokenKey{}, t))
}

// registrationToken returns the token to save with a local registration. An agent without ACLs saves no copy of its default token,
// so that its registrations follow a change of that token.
func (s *Server) registrationToken(r *http.Request) string {
	if !s.ACLs {
		return clientToken(r)
	}
	return requestToken(r)
}
