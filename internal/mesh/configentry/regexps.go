package configentry

import (
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/filter"
	"lictor/internal/foundation/inputlimit"
)

// maxEntryRegexps limits the total compiled size of an entry's regular expressions, in instructions.
const maxEntryRegexps = 50 * inputlimit.MaxRegexp

// admitRegexps refuses a new entry whose regular expressions are too large for agents and proxies to compile.
func admitRegexps(c Content) error {
	var all []string
	switch c := c.(type) {
	case *Resolver:
		return c.admitFilters()
	case *Router:
		all = c.regexps()
	case *Intentions:
		all = c.regexps()
	case *HTTPRoutes:
		all = c.regexps()
	}
	budget := inputlimit.RegexpBudget{Limit: maxEntryRegexps}
	for _, expr := range all {
		if err := budget.Add(expr); err != nil {
			return invalidf("invalid regular expression %.64q: %v", expr, err)
		}
	}
	return nil
}

func (r *Resolver) admitFilters() error {
	for _, subset := range sortedKeys(r.Subsets) {
		expression := r.Subsets[subset].Filter
		if expression == "" {
			continue
		}
		if err := filter.Check[*catalog.Entry](expression); err != nil {
			return invalidf("Filter for subset %q is not a valid expression: %v", subset, err)
		}
	}
	return nil
}

func (r *Router) regexps() (all []string) {
	for _, route := range r.Routes {
		if route.Match == nil || route.Match.HTTP == nil {
			continue
		}
		m := route.Match.HTTP
		all = append(all, m.PathRegex)
		for _, header := range m.Header {
			all = append(all, header.Regex)
		}
		for _, parameter := range m.QueryParam {
			all = append(all, parameter.Regex)
		}
	}
	return all
}

func (t *Intentions) regexps() (all []string) {
	for _, source := range t.Sources {
		if source == nil {
			continue
		}
		for _, p := range source.Permissions {
			if p == nil || p.HTTP == nil {
				continue
			}
			all = append(all, p.HTTP.PathRegex)
			for _, header := range p.HTTP.Header {
				all = append(all, header.Regex)
			}
		}
	}
	return all
}

func (r *HTTPRoutes) regexps() (all []string) {
	for _, rule := range r.Rules {
		for _, m := range rule.Matches {
			path := TypedMatch{Match: m.Path.Match, Value: m.Path.Value}
			for _, match := range slices.Concat([]TypedMatch{path}, m.Headers, m.Query) {
				if strings.EqualFold(match.Match, "regex") {
					all = append(all, match.Value)
				}
			}
		}
	}
	return all
}
