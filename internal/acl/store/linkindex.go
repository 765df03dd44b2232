package store

import (
	"iter"
	"slices"
	"strings"

	"lictor/internal/state"
)

// linksIndex finds tokens and roles by the policies, roles, identities and auth method that they name.
const linksIndex = "links"

// A linkKind is the first byte of a key in linksIndex.
type linkKind string

const (
	toPolicy  linkKind = "p" // by ID, in any letter case
	toRole    linkKind = "r" // by ID, in any letter case
	toMethod  linkKind = "m" // by name, in any letter case
	toService linkKind = "s" // a service identity, or the template builtin/service
	toNode    linkKind = "n" // a node identity, in any datacenter
)

// key returns the key in linksIndex for an ID or name.
func (k linkKind) key(name string) string {
	if k != toService && k != toNode {
		name = strings.ToLower(name)
	}
	return state.Key(string(k) + name)
}

// linked iterates in primary key order over the rows that link to name.
func linked[T any](tx *state.Tx, table *state.Table[T], kind linkKind, name string) iter.Seq[*T] {
	if strings.ContainsRune(name, 0) { // it would end the key, and the rest would select by primary key
		return func(func(*T) bool) {}
	}
	return table.Each(tx, linksIndex, kind.key(name))
}

// linkKeys returns the keys of the grants in linksIndex.
func (g *Grants) linkKeys() []string {
	var keys []string
	for _, l := range g.Policies {
		keys = append(keys, toPolicy.key(l.ID))
	}
	for _, l := range g.Roles {
		keys = append(keys, toRole.key(l.ID))
	}
	for _, s := range g.ServiceIdentities {
		keys = append(keys, toService.key(s.ServiceName))
	}
	for _, n := range g.NodeIdentities {
		keys = append(keys, toNode.key(n.NodeName))
	}
	for _, p := range g.TemplatedPolicies {
		if p.TemplateName == "builtin/service" && p.TemplateVariables != nil {
			keys = append(keys, toService.key(p.TemplateVariables.Name))
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// linkKeys returns the keys of the token in linksIndex.
func (t *Token) linkKeys() []string {
	keys := t.Grants.linkKeys()
	if t.AuthMethod != "" {
		keys = append(keys, toMethod.key(t.AuthMethod))
	}
	return keys
}
