package dnsserver

import "strings"

// anyTag is the label that stands for every tag in a name such as _web._tcp.service.consul.
const anyTag = "_tcp"

// isParent reports whether the query name is a fixed parent of valid names, such as service.consul or dc1.consul. NXDOMAIN would
// tell a resolver that no name exists below it (RFC 8020). Other names must not match, because some resolvers end their search list
// at an empty NOERROR.
func (t *resolution) isParent() bool {
	n := &t.name
	tagOnly := n.target == anyTag && (n.kind == kindService || n.kind == kindQuery)
	if n.kind != kindInvalid && !tagOnly {
		return false
	}
	labels := labelsBefore(n.domain, strings.ToLower(t.owner))
	if len(labels) > 0 && labels[0] == anyTag {
		labels = labels[1:]
	}
	if len(labels) == 0 || t.isScope(kindService, labels) {
		return true
	}
	if kind, ok := keywordKind(labels[0]); ok {
		return t.isScope(kind, labels[1:])
	}
	return t.isScope(kindService, append([]string{"value"}, labels...)) // a pair without its value, such as "dc" of "dc1.dc"
}

// isScope reports whether the labels may follow a keyword. A single label must be the local datacenter: only a lookup could tell
// another datacenter from an arbitrary host name, and it would delay search lists during an outage.
func (t *resolution) isScope(kind nameKind, labels []string) bool {
	if len(labels) == 1 {
		return labels[0] == t.Datacenter
	}
	return parseScope(name{kind: kind}, labels).kind != kindInvalid
}
