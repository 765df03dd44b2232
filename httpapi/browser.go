package httpapi

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// A web page that somebody has open can make its browser send requests to the API, which trusts whoever reaches it. Two
// things stop that, and neither meets programs: what they send does not look like a browser's.
//
//   - A page of another site changes nothing: browsers tell where a request comes from (Sec-Fetch-Site, Origin).
//   - A page whose own name was made to lead to this agent (DNS rebinding) reads nothing either: browsers are answered at
//     names that are this agent's only. Over TLS the certificate sees to that.

// Hosts are the names at which browsers are answered, besides addresses, loopback names and names without a dot, which
// nobody else can have.
type Hosts struct {
	Own     []string // of this agent
	Domains []string // all names below them, too
	Allowed []string // as configured; a * at the beginning stands for one label or more
}

// What browsers are told.
const (
	crossSiteText = "Cross-origin write requests are not allowed; to allow an origin, set Access-Control-Allow-Origin in http_config.response_headers"
	hostText      = "Host header is not allowed for browser requests; if the host name belongs to this agent, add it to http_config.allowed_hosts"
	proxyText     = "Cross-origin write requests are not allowed: the Origin and Host headers differ. " +
		"Behind a reverse proxy, forward the Host header with its port (nginx: proxy_set_header Host $http_host;) and add the public name to http_config.allowed_hosts. " +
		"To allow another site, set Access-Control-Allow-Origin in http_config.response_headers"
)

// checkBrowser tells why a request of a web page is not let in.
func (s *Server) checkBrowser(r *http.Request) error {
	if !s.fromBrowser(r) {
		return nil
	}
	if r.TLS == nil && !s.Hosts.include(r.Host) {
		return &statusError{http.StatusForbidden, hostText}
	}
	if reads(r) || s.sameSite(r) {
		return nil
	}
	// Over plain HTTP browsers omit Sec-Fetch-Site, so the UI behind a proxy that rewrites Host looks like another site.
	if r.Header.Get("Sec-Fetch-Site") == "" && r.Header.Get("Origin") != "null" {
		return &statusError{http.StatusForbidden, proxyText}
	}
	return &statusError{http.StatusForbidden, crossSiteText}
}

// fromBrowser tells whether a request may be a browser's. Each of these a page may avoid to send in some browsers, but
// not all of them.
func (s *Server) fromBrowser(r *http.Request) bool {
	h := r.Header
	return len(h["Sec-Fetch-Site"]) > 0 || len(h["Origin"]) > 0 || len(h["Referer"]) > 0 && !s.followsRedirect(r) || browserUserAgent(r.UserAgent())
}

// browserUserAgent reports whether a User-Agent names a browser or its engine. The Mozilla prefix alone is not enough:
// PowerShell, WinHTTP and uptime monitors send it too.
func browserUserAgent(agent string) bool {
	return strings.HasPrefix(agent, "Mozilla/") &&
		slices.ContainsFunc([]string{"Gecko", "Firefox", "Chrome", "Safari", "WebKit", "Trident", "MSIE"}, func(engine string) bool { return strings.Contains(agent, engine) })
}

// followsRedirect reports whether the Referer is an API path that redirects to the requested one. Go's HTTP client
// sends such a Referer. A web page gains nothing by forging it, since it could also omit the header.
func (s *Server) followsRedirect(r *http.Request) bool {
	from, err := url.Parse(r.Referer())
	if err != nil {
		return false
	}
	to := s.moved(from.EscapedPath())
	return strings.HasPrefix(to, "/v1/") && to == r.URL.EscapedPath()
}

// sameSite tells whether a request comes from a page of this agent, from no page at all, or from one that the configured
// headers let in.
func (s *Server) sameSite(r *http.Request) bool {
	if r.Header.Get("Sec-Fetch-Site") == "same-origin" { // holds even if a reverse proxy rewrote Host
		return true
	}
	origin := r.Header.Get("Origin")
	if origin != "" {
		return s.ownOrigin(r, origin)
	}
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "none":
		return true
	}
	return false
}

func (s *Server) ownOrigin(r *http.Request, origin string) bool {
	if u, err := url.Parse(origin); err == nil && u.Host != "" && strings.EqualFold(u.Host, r.Host) {
		return true
	}
	for name, value := range s.ResponseHeaders {
		if strings.EqualFold(name, "Access-Control-Allow-Origin") {
			return value == origin || value == "*" && r.Header.Get("X-Consul-Token") != ""
		}
	}
	// Browsers omit Sec-Fetch-Site over plain HTTP. Without CORS, another site's page cannot set X-Forwarded-Host.
	host, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Host"), ",")
	return host != "" && strings.EqualFold(origin, "http://"+host) && s.Hosts.include(host)
}

// include tells whether a name, perhaps with a port, is one at which browsers are answered.
func (h *Hosts) include(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
	if _, err := netip.ParseAddr(host); err == nil || !strings.Contains(host, ".") || strings.HasSuffix(host, ".localhost") {
		return true
	}
	return slices.ContainsFunc(h.Own, func(own string) bool { return strings.EqualFold(own, host) }) ||
		slices.ContainsFunc(h.Domains, func(d string) bool { return below(host, d) }) ||
		slices.ContainsFunc(h.Allowed, func(a string) bool { return matches(host, strings.ToLower(a)) })
}

func below(host, domain string) bool {
	domain = strings.ToLower(strings.Trim(domain, "."))
	return domain != "" && strings.HasSuffix(host, "."+domain)
}

func matches(host, pattern string) bool {
	if domain, ok := strings.CutPrefix(pattern, "*."); ok {
		return below(host, domain)
	}
	return host == pattern
}
