package dnsserver

import (
	"strings"
	"time"

	"lictor/catalog"
)

// Settings are the reloadable options. Consul's use_cache and cache_max_age have no equivalent, because
// lookups read views that are updated on every change.
type Settings struct {
	AllowStale bool          // any server may respond, not only the leader
	MaxStale   time.Duration // maximum age of a stale result

	NodeTTL     time.Duration
	ServiceTTL  map[string]time.Duration // by name, "prefix*" or "*"
	OnlyPassing bool                     // also omit instances with warning status

	UseWeights           bool             // choose A and AAAA records by the instances' weights
	Locality             catalog.Locality // prefer instances in this zone and region; the zero value prefers none
	LocalityMinInstances int              // instances that a zone or region needs to be preferred

	ARecordLimit       int  // maximum addresses per response; 0 is unlimited
	UDPAnswerLimit     int  // maximum answers in a 512-byte response, capped at 8; 0 is unlimited
	EnableTruncate     bool // set TC when records were dropped
	DisableCompression bool
	NodeMetaTXT        bool // add node metadata as additional TXT records
	TranslateWANAddrs  bool // return WAN addresses for remote datacenters

	SOA SOA

	Recursors       []string // host, host:port or [v6]:port, for names outside the domain
	RandomRecursor  bool     // try the recursors in random order
	RecursorTimeout time.Duration

	Audit func(*AuditEvent) // called for each query that used an ACL token; may be nil
}

// AuditEvent describes an answered query.
type AuditEvent struct {
	Token string
	Name  string
	Type  string
	Rcode string // "none" if there was no response
	From  string // the client's address
}

// SOA holds the timers of the SOA record, in seconds.
type SOA struct{ Refresh, Retry, Expire, MinTTL uint32 }

// serviceTTL returns the TTL for an exact match of name, or else for the longest matching prefix pattern.
func (s *Settings) serviceTTL(name string) uint32 {
	if ttl, ok := s.ServiceTTL[name]; ok {
		return seconds(ttl)
	}
	best, bestTTL := -1, time.Duration(0)
	for pattern, ttl := range s.ServiceTTL {
		prefix, ok := strings.CutSuffix(pattern, "*")
		if ok && len(prefix) > best && strings.HasPrefix(name, prefix) {
			best, bestTTL = len(prefix), ttl
		}
	}
	return seconds(bestTTL)
}

func (s *Settings) nodeTTL() uint32 { return seconds(s.NodeTTL) }

func seconds(d time.Duration) uint32 { return uint32(max(d, 0) / time.Second) }

// cacheEnabled reports whether responses may be cached. Caching needs stale reads without a tight max_stale, and name compression
// (see readQuery).
func (s *Settings) cacheEnabled() bool {
	return s.AllowStale && s.MaxStale >= time.Hour && !s.DisableCompression
}
