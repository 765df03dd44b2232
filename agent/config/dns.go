package config

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
)

// DNS configures the DNS server.
type DNS struct {
	Domain    string    `config:"domain" debug:"DNSDomain"`        // DNS domain; a trailing dot is added if missing
	AltDomain string    `config:"alt_domain" debug:"DNSAltDomain"` // alternate DNS domain; a trailing dot is added if missing
	Recursors []string  `config:"recursors" debug:"DNSRecursors"`  // upstream DNS servers for names outside the domain; the default port is added if missing
	Config    DNSConfig `config:"dns_config"`
}

// DNSConfig configures DNS responses.
type DNSConfig struct {
	AllowStale           bool                     `config:"allow_stale" debug:"DNSAllowStale"`                      // allow stale reads from any server
	ARecordLimit         int                      `config:"a_record_limit" debug:"DNSARecordLimit"`                 // maximum A or AAAA records per response; 0 means unlimited, or 1 where use_weights applies
	DisableCompression   bool                     `config:"disable_compression" debug:"DNSDisableCompression"`      // disable DNS name compression
	EnableTruncate       bool                     `config:"enable_truncate" debug:"DNSEnableTruncate"`              // set the TC flag on truncated responses
	MaxStale             time.Duration            `config:"max_stale" debug:"DNSMaxStale"`                          // maximum staleness before a query goes to the leader
	NodeTTL              time.Duration            `config:"node_ttl" debug:"DNSNodeTTL"`                            // TTL for node lookups
	OnlyPassing          bool                     `config:"only_passing" debug:"DNSOnlyPassing"`                    // also exclude instances in the warning state
	RecursorStrategy     string                   `config:"recursor_strategy" debug:"DNSRecursorStrategy"`          // order in which recursors are queried: sequential or random
	RecursorTimeout      time.Duration            `config:"recursor_timeout" debug:"DNSRecursorTimeout"`            // timeout for a recursor query
	ServiceTTL           map[string]time.Duration `config:"service_ttl" debug:"DNSServiceTTL"`                      // TTL for service lookups, by service name; a name may end in *
	UDPAnswerLimit       int                      `config:"udp_answer_limit" debug:"DNSUDPAnswerLimit"`             // maximum instances in a 512-byte response, up to 8
	NodeMetaTXT          bool                     `config:"enable_additional_node_meta_txt" debug:"DNSNodeMetaTXT"` // add node_meta as TXT records
	UseWeights           bool                     `config:"use_weights"`                                            // answer A and AAAA queries for a weighted service with one address, chosen by weight
	PreferLocality       bool                     `config:"prefer_locality"`                                        // respond with the healthy instances in this agent's locality zone, else in its region, else with all
	LocalityMinInstances int                      `config:"locality_min_instances"`                                 // healthy instances that a zone or region needs for prefer_locality to choose it
	SOA                  SOA                      `config:"soa" debug:"DNSSOA"`
	UseCache             bool                     `config:"use_cache" debug:"DNSUseCache"`        // ignored; DNS results are always kept up to date, without a separate cache
	CacheMaxAge          time.Duration            `config:"cache_max_age" debug:"DNSCacheMaxAge"` // ignored; max_stale limits the age of a result
	PreferNamespace      bool                     `config:"prefer_namespace"`                     // ignored; there are no namespaces
}

// SOA is the start-of-authority record, in seconds.
type SOA struct {
	Refresh uint32 `config:"refresh" debug:"Refresh"` // SOA refresh interval, in seconds
	Retry   uint32 `config:"retry" debug:"Retry"`     // SOA retry interval, in seconds
	Expire  uint32 `config:"expire" debug:"Expire"`   // SOA expiry, in seconds
	MinTTL  uint32 `config:"min_ttl" debug:"Minttl"`  // negative caching TTL, in seconds
}

func defaultDNS() DNS {
	return DNS{
		Domain: "consul.",
		Config: DNSConfig{
			AllowStale: true, MaxStale: 10 * 365 * day, RecursorStrategy: "sequential", RecursorTimeout: 2 * time.Second,
			UDPAnswerLimit: 3, LocalityMinInstances: 1, NodeMetaTXT: true, SOA: SOA{Refresh: 3600, Retry: 600, Expire: 86400},
		},
	}
}

func (d *DNS) check(r *report, node *Node) {
	d.Domain = domain(r, "domain", d.Domain)
	if d.AltDomain != "" {
		d.AltDomain = domain(r, "alt_domain", d.AltDomain)
	}
	d.Recursors = recursors(r, d.Recursors)
	d.Config.check(r)
	if l := node.Locality; d.Config.PreferLocality && (l == nil || l.Region == "" && l.Zone == "") {
		r.warn("dns_config.prefer_locality has no effect: set locality.region or locality.zone")
	}
}

func (c *DNSConfig) check(r *report) {
	atLeast(r, "dns_config.a_record_limit", c.ARecordLimit, 0)
	atLeast(r, "dns_config.udp_answer_limit", c.UDPAnswerLimit, 0)
	atLeast(r, "dns_config.locality_min_instances", c.LocalityMinInstances, 0)
	r.oneOf("dns_config.recursor_strategy", c.RecursorStrategy, "sequential", "random")
	for name, ttl := range c.ServiceTTL {
		clampNegative(r, "dns_config.service_ttl."+name, &ttl)
		c.ServiceTTL[name] = ttl
	}
}

// domain validates a domain name and returns it in lower case with a trailing dot.
func domain(r *report, key, name string) string {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	r.matches(key, name, `^[a-z0-9_]([a-z0-9_-]{0,62})(\.[a-z0-9_]([a-z0-9_-]{0,62}))*$`, "a domain such as \"consul\"")
	return name + "."
}

// hostName matches a recursor's host name.
const hostName = `^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*\.?$`

// recursors returns the recursor addresses without duplicates. Each entry may be a space-separated list or a template.
func recursors(r *report, texts []string) []string {
	var all []string
	for _, text := range texts {
		words := strings.Fields(text)
		if strings.Contains(text, "{{") {
			var err error
			if words, err = evaluate(text); err != nil {
				r.warn("recursors: %v", err) // as in Consul, other entries may still work
			}
		}
		for _, word := range words {
			if address, ok := recursor(r, word); ok && !slices.Contains(all, address) {
				all = append(all, address)
			}
		}
	}
	return all
}

// recursor validates a recursor address and adds the default port.
func recursor(r *report, text string) (string, bool) {
	if addr, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return netip.AddrPortFrom(addr, 53).String(), true
	}
	if _, err := netip.ParseAddrPort(text); err == nil {
		return text, true
	}
	host, port, found := strings.Cut(text, ":")
	if !found {
		port = "53"
	}
	hostOK, _ := regexp.MatchString(hostName, host)
	portOK, _ := regexp.MatchString(`^[1-9][0-9]{0,4}$`, port)
	digits, _ := regexp.MatchString(`^[0-9.]+$`, host)
	if !hostOK || !portOK || digits {
		r.reject("recursors", "contains %q, which is not an address such as \"10.0.0.2\" or \"10.0.0.2:53\"", text)
		return "", false
	}
	return host + ":" + port, true
}
