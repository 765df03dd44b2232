package httprule

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// A headerReading is a value that a server could see for a header.
type headerReading struct{ key, value string }

// otherValues returns the readings of a header besides that of Request.header. It returns nil if the header is unambiguous.
func otherValues(r *Request, key string) []string {
	switch key {
	case authorityHeader:
		return []string{r.Host} // see matchesHost
	case schemeHeader:
		return []string{"https"} // the connection between the proxies has TLS, and those of the applications do not
	case methodHeader:
		return otherMethods(r)
	}
	return otherLines(r, key)
}

// otherMethods covers frameworks that ignore the case of the method, or let a header override it.
func otherMethods(r *Request) []string {
	var methods []string
	if upper := strings.ToUpper(r.Method); upper != r.Method {
		methods = append(methods, upper)
	}
	for key, values := range r.Header {
		if sameVariable(key, "X-Http-Method-Override") || sameVariable(key, "X-Http-Method") || sameVariable(key, "X-Method-Override") {
			for _, value := range values {
				methods = append(methods, strings.ToUpper(value))
			}
		}
	}
	return methods
}

// otherLines covers servers that take one line of a repeated header, join the lines differently, or confuse similar names.
// It also includes the lines that the proxy removed, so that naming a header in Connection does not evade a rule.
func otherLines(r *Request, key string) []string {
	own := r.Header[key]
	var similar []string
	for _, h := range []http.Header{r.Header, r.Removed} {
		for name, values := range h {
			if name != key && sameVariable(name, key) {
				similar = append(similar, values...)
			}
		}
	}
	if len(own) <= 1 && len(similar)+len(r.Removed[key]) == 0 {
		return nil
	}
	slices.Sort(similar) // for the same decision in any order of the map
	sent := slices.Concat(own, r.Removed[key])
	values := map[string]bool{}
	for _, lines := range [][]string{own, sent, slices.Concat(sent, similar), slices.Concat(similar, sent)} {
		for _, line := range lines {
			values[line] = true
		}
		if len(lines) > 1 {
			values[strings.Join(lines, ",")] = true
			values[strings.Join(lines, listSeparator(key))] = true
		}
	}
	return slices.Sorted(maps.Keys(values))
}

func listSeparator(key string) string {
	if key == "Cookie" {
		return "; "
	}
	return ", "
}

// sameVariable reports whether CGI and its successors can give two headers one name, as they do for X-Role and X_Role.
func sameVariable(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range len(a) {
		if lowerByte(a[i]) != lowerByte(b[i]) && (isAlphanumeric(a[i]) || isAlphanumeric(b[i])) {
			return false
		}
	}
	return true
}

// matchesHost is the second reading of Host: servers select a virtual host regardless of case, port and trailing dot.
func (m headerMatcher) matchesHost(host string) bool {
	name, port := lowerASCII(host), ""
	start := 0
	if strings.HasPrefix(name, "[") {
		start = strings.Index(name, "]") + 1 // after an IPv6 address
	}
	if i := strings.Index(name[start:], ":"); i >= 0 {
		name, port = name[:start+i], name[start+i:]
	}
	bare := strings.TrimSuffix(name, ".")
	text := m.text
	text.ignoreCase = true
	return slices.ContainsFunc([]string{host, bare + port, bare}, text.matches) != m.invert
}
