// Package httprule applies the HTTP rules of config entries to requests: request normalization, the permissions of L7
// intentions, and the matches, rewrites and header changes of routes. It follows Envoy's documented behavior.
//
// Permissions are stricter than Envoy's where servers disagree about what a request means. Each interpretation is called a
// reading, and a request is allowed only if all its readings are. See pathreadings.go and headerreadings.go.
//
// Compiled rules are immutable and safe for concurrent use.
package httprule

import (
	"fmt"
	"net/http"
	"strings"

	"lictor/internal/mesh/configentry"
)

// A Request is the part of an HTTP request that rules can match.
type Request struct {
	Method, Host string
	Path         string      // percent-encoded as on the wire; starts with "/" or is "*"
	Query        string      // "" or starts with "?"
	Header       http.Header // the headers to forward, with canonical keys and without Host
	Removed      http.Header // headers that the client sent but that are not forwarded; usually nil
}

// Param returns the first value of a query parameter. As in Envoy, only "&" separates parameters and nothing is decoded.
func (r *Request) Param(name string) (value string, ok bool) {
	for pair := range strings.SplitSeq(strings.TrimPrefix(r.Query, "?"), "&") {
		key, value, _ := strings.Cut(pair, "=")
		if key == name && pair != "" {
			return value, true
		}
	}
	return "", false
}

// The pseudo-headers that a rule can name.
const (
	authorityHeader = ":authority"
	methodHeader    = ":method"
	pathHeader      = ":path"
	schemeHeader    = ":scheme"
)

// headerKey returns the key of a header that a rule names.
func headerKey(name string) (string, error) {
	switch {
	case !configentry.ValidHeaderName(name):
		return "", fmt.Errorf("invalid header name %q", name)
	case name[0] == ':':
		return strings.ToLower(name), nil
	case strings.EqualFold(name, "Host"):
		return authorityHeader, nil
	}
	return http.CanonicalHeaderKey(name), nil
}

// header returns the value that Envoy matches for a key from headerKey: repeated headers are joined with commas.
func (r *Request) header(key string) (value string, ok bool) {
	switch key {
	case authorityHeader:
		return r.Host, true
	case methodHeader:
		return r.Method, true
	case pathHeader:
		return r.Path + r.Query, true
	case schemeHeader:
		return "http", true
	}
	values := r.Header[key]
	return strings.Join(values, ","), len(values) > 0
}
