package summary

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"lictor/internal/foundation/fairqueue"
)

// InstanceFilter returns a ServicesRequest.Filter for the instances whose ID, node name or address contains a text, ignoring case.
// ADDRESS:PORT also matches. It is a filter because the servers of every release, and Consul's, evaluate those.
func InstanceFilter(search string) string {
	search = strings.TrimSpace(search)
	expression := anyContains(search, "Service.ID", "Node.Node", "Service.Address", "Node.Address")
	host, portText, err := net.SplitHostPort(search)
	if err != nil {
		return expression
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return expression
	}
	return fmt.Sprintf("%s or (Service.Port == %d and (%s))", expression, port, anyContains(host, "Service.Address", "Node.Address"))
}

// anyContains returns an expression that is true if one of the fields contains the text.
func anyContains(text string, selectors ...string) string {
	var pattern strings.Builder
	for _, r := range text {
		if r >= utf8.RuneSelf || unicode.IsLetter(r) || unicode.IsDigit(r) {
			pattern.WriteRune(r)
		} else { // unlike regexp.QuoteMeta, this also hides quotes from the filter's parser
			fmt.Fprintf(&pattern, `\x%02x`, r)
		}
	}
	matches := make([]string, len(selectors))
	for i, selector := range selectors {
		matches[i] = fmt.Sprintf("%s matches `(?i)%s`", selector, &pattern)
	}
	return strings.Join(matches, " or ")
}

// PageFoundServices is like PageServices, but the search matches the services in found: the result of ServicesQuery with the
// search's InstanceFilter. The rows still count all instances.
func PageFoundServices(w *fairqueue.Work, all, found []*ListedService, kinds string, q *PageRequest) (ServicePage, error) {
	type identity struct{ name, peer string }
	isFound := make(map[identity]bool, len(found))
	for _, s := range found {
		w.Count(fairqueue.LookupCost)
		isFound[identity{s.Name, s.PeerName}] = true
	}
	p := servicePager
	p.terms = func(s *ListedService, text *searchText) {
		if isFound[identity{s.Name, s.PeerName}] {
			text.add(q.Search)
		}
	}
	return pageServices(w, p, all, kinds, q)
}
