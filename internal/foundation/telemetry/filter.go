package telemetry

import (
	"fmt"
	"strings"
)

// deniedByDefault is blocked even if filter_default is true, because it is a debugging metric with a series per RPC method.
const deniedByDefault = "rpc.server.call"

// filter is an immutable prefix filter for metric names.
type filter struct {
	byDefault bool
	rules     []rule // deny rules come last, so they win over equal allow rules
}

type rule struct {
	prefix string
	allow  bool
}

func newFilter(byDefault bool, rules []string, prefix string) (*filter, error) {
	f := &filter{byDefault: byDefault, rules: []rule{{prefix: prefix + "." + deniedByDefault}}}
	var deny []rule
	for _, text := range rules { // a bare "-" matches every name
		switch {
		case strings.HasPrefix(text, "+"):
			f.rules = append(f.rules, rule{prefix: text[1:], allow: true})
		case strings.HasPrefix(text, "-"):
			deny = append(deny, rule{prefix: text[1:]})
		default:
			return nil, fmt.Errorf("prefix_filter: rule %q must be a '+' (show) or a '-' (hide) and then a prefix", text)
		}
	}
	f.rules = append(f.rules, deny...)
	return f, nil
}

// allows reports whether a name passes. The longest matching prefix decides, and the later rule wins a tie.
func (f *filter) allows(name string) bool {
	allow, longest := f.byDefault, -1
	for _, r := range f.rules {
		if len(r.prefix) >= longest && strings.HasPrefix(name, r.prefix) {
			allow, longest = r.allow, len(r.prefix)
		}
	}
	return allow
}
