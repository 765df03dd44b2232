package httpapi

import (
	"hash/maphash"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// maxCachedMarks bounds how many answers are remembered to have been asked for with ?cached.
const maxCachedMarks = 8192

// cachedMarks remembers which answers clients have asked for with ?cached. Every answer comes from a live view, which is
// never older than what a cache would give, and on an agent without the state ?cached saves asking the servers; clients of Consul only expect to be told whether theirs was a hit.
type cachedMarks struct {
	mu    sync.Mutex // guards what follows
	seed  maphash.Seed
	asked map[uint64]bool // by hash, because clients choose how large the arguments are
}

// note adds the headers of a cached answer, if the request asks for one. It comes before writeMeta, which knows how old the answer is.
func (c *cachedMarks) note(w http.ResponseWriter, r *http.Request, key any) {
	if asksCached(r) {
		c.tell(w, r, key)
	}
}

// tell adds these headers to an answer that always comes from a cache, for Consul's clients.
func (c *cachedMarks) tell(w http.ResponseWriter, r *http.Request, key any) {
	h := w.Header()
	if c.mark(key) && !asksFresh(r) {
		h["X-Cache"] = []string{"HIT"}
		h["Age"] = zero
		return
	}
	h["X-Cache"] = []string{"MISS"}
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

// mark tells whether the answer was asked for before.
func (c *cachedMarks) mark(key any) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.asked == nil {
		c.seed = maphash.MakeSeed()
	}
	if c.asked == nil || len(c.asked) >= maxCachedMarks {
		c.asked = map[uint64]bool{}
	}
	hash := maphash.Comparable(c.seed, key)
	was := c.asked[hash]
	c.asked[hash] = true
	return was
}
