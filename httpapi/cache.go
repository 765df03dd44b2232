package httpapi

import (
	"net/http"
	"strconv"
	"strings"
)

// X-Cache values that all responses share. They must not be modified.
var cacheHit, cacheMiss = []string{"HIT"}, []string{"MISS"}

// markCacheable sets X-Cache to MISS if the request has ?cached. A later call of reportCache may change it to HIT.
func markCacheable(w http.ResponseWriter, r *http.Request) {
	if wantsCached(r) {
		w.Header()["X-Cache"] = cacheMiss
	}
}

// reportCache updates the headers that markCacheable set. Call it before writeMeta, which sets the age.
func reportCache(h http.Header, hit bool) {
	if h["X-Cache"] != nil {
		setCacheHeaders(h, hit)
	}
}

// setCacheHeaders sets X-Cache, and Age for a hit.
func setCacheHeaders(h http.Header, hit bool) {
	if hit {
		h["X-Cache"], h["Age"] = cacheHit, headerZero
		return
	}
	h["X-Cache"] = cacheMiss
	delete(h, "Age")
}

// wantsCached reports whether the request has ?cached.
func wantsCached(r *http.Request) bool {
	return strings.Contains(r.URL.RawQuery, "cached") && parameters(r).Has("cached")
}

// mustRevalidate reports whether the Cache-Control header forbids a cached response.
func mustRevalidate(r *http.Request) bool {
	revalidate, _ := parseCacheControl(r.Header) // readOptions rejects an invalid header
	return revalidate
}

// parseCacheControl validates the Cache-Control header and reports whether it forbids a cached response. Unknown
// directives are ignored.
func parseCacheControl(h http.Header) (revalidate bool, err error) {
	for _, line := range h["Cache-Control"] {
		for directive := range strings.SplitSeq(strings.ToLower(line), ",") {
			switch name, value, hasValue := strings.Cut(strings.TrimSpace(directive), "="); {
			case name == "must-revalidate":
				revalidate = true
			case hasValue && (name == "max-age" || name == "stale-if-error"):
				seconds, err := strconv.ParseInt(value, 10, 64)
				if err != nil {
					return false, badRequest("Invalid Cache-Control header.")
				}
				revalidate = revalidate || name == "max-age" && seconds == 0
			}
		}
	}
	return revalidate, nil
}
