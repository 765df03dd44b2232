package gossip

// This file holds the special cases for agents of release 0.1.0.

import (
	"slices"
	"strings"
)

// untaggedVersion is the version in the build tag of Lictor 0.1.0, which has no product tag. Its clients, and its servers until
// they know their cluster ID, have the same tags as Consul agents of that version.
const untaggedVersion = "1.21.4"

// mayBeUntaggedLictor reports whether the tags fit a Lictor agent without the product tag.
func (t Tags) mayBeUntaggedLictor() bool {
	return !t.Lictor && (t.provesLictor() || strings.HasPrefix(t.Build, untaggedVersion+":"))
}

// HasLegacyMembers reports whether a member may run Lictor 0.1.0, which cannot read Consul's user event format.
func (p *Pool) HasLegacyMembers() bool {
	return p.table.Counts().MaybeLegacy > 0
}

// IsEventRelay reports whether this agent must translate the user events of Lictor 0.1.0 servers for Consul agents. That falls
// to the live server with the product tag whose name sorts first.
func (p *Pool) IsEventRelay() bool {
	return p.cfg.Tags.Server && p.table.Counts().MaybeConsul > 0 && !slices.ContainsFunc(p.Servers(), func(m Member) bool {
		return m.Recognized && m.Meta.Lictor && m.Status == StatusAlive && m.Name < p.cfg.memberName()
	})
}
