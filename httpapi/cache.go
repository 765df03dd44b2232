package httpapi

import (
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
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

// cacheControl holds the directives of a request's Cache-Control header.
type cacheControl struct {
	revalidate   bool          // the read must go to the servers
	staleIfError time.Duration // see view.Options
}

// parseCacheControl parses the Cache-Control header. Unknown directives are ignored.
func parseCacheControl(h http.Header) (cacheControl, error) {
	var c cacheControl
	for _, line := range h["Cache-Control"] {
		for directive := range strings.SplitSeq(strings.ToLower(line), ",") {
			switch name, value, hasValue := strings.Cut(strings.TrimSpace(directive), "="); {
			case name == "must-revalidate":
				c.revalidate = true
			case hasValue && (name == "max-age" || name == "stale-if-error"):
				seconds, err := strconv.ParseInt(value, 10, 64)
				if err != nil {
					return cacheControl{}, badRequest("Invalid Cache-Control header.")
				}
				if name == "max-age" {
					c.revalidate = c.revalidate || seconds == 0
				} else if seconds > 0 {
					c.staleIfError = max(c.staleIfError, time.Duration(min(seconds, math.MaxInt32))*time.Second)
				}
			}
		}
	}
	return c, nil
}
