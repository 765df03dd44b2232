// Package httpheader adds user-configured headers to outgoing HTTP requests.
package httpheader

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// Set adds headers to a request with their names spelled as given, because some servers match names case-sensitively.
// Names that net/http interprets are canonicalized, or it would overlook them and send a second value. Host sets r.Host.
func Set(r *http.Request, headers map[string][]string) {
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		values := headers[name]
		if len(values) == 0 {
			continue
		}
		switch canonical := http.CanonicalHeaderKey(name); canonical {
		case "Host":
			if values[0] != "" {
				r.Host = values[0]
			}
			continue
		case "Accept-Encoding", "Authorization", "Connection", "Content-Length", "Expect", "Range", "Referer", "Trailer",
			"Transfer-Encoding", "Upgrade", "User-Agent":
			name = canonical
		}
		r.Header[name] = append(r.Header[name], values...)
	}
}

// Has reports whether h has a header with this name in any letter case.
func Has(h http.Header, name string) bool {
	for key := range h {
		if strings.EqualFold(key, name) {
			return true
		}
	}
	return false
}

// Replace sets a header and removes those whose names differ from it only in letter case.
func Replace(h http.Header, name, value string) {
	maps.DeleteFunc(h, func(key string, _ []string) bool { return strings.EqualFold(key, name) })
	h.Set(name, value)
}
