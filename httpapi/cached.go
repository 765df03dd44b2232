package httpapi

import (
	"net/http"
	"strconv"
	"strings"
)

// Values of X-Cache, shared by all responses and never changed.
var cacheHit, cacheMiss = []string{"HIT"}, []string{"MISS"}

// cacheable marks the response of an endpoint that reports X-Cache under ?cached. It is a miss until reportCache says otherwise.
func cacheable(w http.ResponseWriter, r *http.Request) {
	if asksCached(r) {
		w.Header()["X-Cache"] = cacheMiss
	}
}

// reportCache updates the headers of a response that cacheable has marked. Call it before writeMeta, which sets the age.
func reportCache(h http.Header, hit bool) {
	if h["X-Cache"] != nil {
		writeCache(h, hit)
	}
}

// writeCache sets X-Cache, and Age for a hit.
func writeCache(h http.Header, hit bool) {
	if hit {
		h["X-Cache"], h["Age"] = cacheHit, zero
		return
	}
	h["X-Cache"] = cacheMiss
	delete(h, "Age")
}

// asksCached tells whether a request takes an answer from a cache, and asksFresh whether it wants a new one all the same.
func asksCached(r *http.Request) bool {
	return strings.Contains(r.URL.RawQuery, "cached") && parameters(r).Has("cached")
}

func asksFresh(r *http.Request) bool {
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
