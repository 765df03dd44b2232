package balance

import (
	"crypto/rand"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy/httprule"
)

// A Key is the hash of a request, for ring_hash and maglev. It is not valid if no hash policy applied.
type Key struct {
	Hash  uint64
	Valid bool
}

func (k *Key) add(value string) {
	k.Hash, k.Valid = mix(k.Hash)^xxhash.Sum64String(value), true
}

// HashRequest applies the hash policies of lb, which may be nil, to a request from clientAddr (host:port). It also
// returns the cookies that it generated, which the response must set.
func HashRequest(lb *configentry.LoadBalancer, r *httprule.Request, clientAddr string) (Key, []*http.Cookie) {
	if lb == nil {
		return Key{}, nil
	}
	var key Key
	var generated []*http.Cookie
	for _, p := range lb.HashPolicies {
		var value string
		switch {
		case p.SourceIP:
			value, _, _ = net.SplitHostPort(clientAddr) // empty for a Unix socket
		case p.Field == "header":
			value = headerValue(r, p.FieldValue)
		case p.Field == "query_parameter":
			value, _ = r.Param(p.FieldValue)
		case p.Field == "cookie":
			value = cookieValue(r.Header, p.FieldValue)
			if value == "" {
				value, generated = generateCookie(p, generated)
			}
		}
		if value != "" {
			key.add(value)
		}
		if p.Terminal && key.Valid {
			break
		}
	}
	return key, generated
}

// headerValue joins the values of a header in sorted order, so that their order does not change the key.
func headerValue(r *httprule.Request, name string) string {
	switch {
	case name == ":authority" || strings.EqualFold(name, "host"):
		return r.Host
	case name == ":path":
		return r.Path + r.Query
	case name == ":method":
		return r.Method
	}
	values := r.Header.Values(name)
	if len(values) > 1 {
		values = slices.Sorted(slices.Values(values))
	}
	return strings.Join(values, ",")
}

// cookieValue returns the first cookie of that name. Unlike net/http, it accepts any value: skipping an application's
// cookie would replace it with a generated one.
func cookieValue(h http.Header, name string) string {
	for _, line := range h["Cookie"] {
		for pair := range strings.SplitSeq(line, ";") {
			if key, value, _ := strings.Cut(strings.TrimSpace(pair), "="); key == name {
				return strings.Trim(value, `"`)
			}
		}
	}
	return ""
}

// generateCookie appends the policy's cookie if it has a TTL or is a session cookie, and returns its value.
func generateCookie(p configentry.HashPolicy, generated []*http.Cookie) (string, []*http.Cookie) {
	if at := slices.IndexFunc(generated, func(c *http.Cookie) bool { return c.Name == p.FieldValue }); at >= 0 {
		return generated[at].Value, generated
	}
	config := p.CookieConfig
	if config == nil || (!config.Session && config.TTL <= 0) {
		return "", generated
	}
	cookie := &http.Cookie{Name: p.FieldValue, Value: rand.Text(), Path: config.Path, HttpOnly: true}
	if !config.Session {
		cookie.MaxAge = int(min(max(time.Duration(config.TTL)/time.Second, 1), 1<<31-1))
	}
	if cookie.Valid() != nil {
		return "", generated
	}
	return cookie.Value, append(generated, cookie)
}
