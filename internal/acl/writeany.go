package acl

import "strings"

// WriteAny asks whether at least one name with the given prefix is writable. It authorizes no request: the web UI uses it
// to decide whether to offer a form for a name that the user has yet to enter.
const WriteAny Access = "write-any"

// allowWriteAny tries one name per rule under the prefix, and one for the rule or default that covers the prefix.
func (r *PolicySet) allowWriteAny(resource Resource, prefix string) bool {
	if unnamed[resource] {
		return r.Allow(resource, "", Write)
	}
	const unmatched = "\x00"
	writable := func(name string) bool { return strings.HasPrefix(name, prefix) && r.Allow(resource, name, Write) }
	if rules := r.rules.named[resource]; rules != nil {
		for name := range rules.exact {
			if writable(name) {
				return true
			}
		}
		for name := range rules.prefixes {
			if writable(name + unmatched) {
				return true
			}
		}
	}
	return writable(prefix + unmatched)
}
