package gossip

import (
	"fmt"
	"slices"
	"strings"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/release"
)

// maxOldMembersNamed limits the members that the problem names.
const maxOldMembersNamed = 5

// oldMembers reports the live members that run a release before the previous one. They are not refused, because one such member
// would fail every join. Only the event pump uses it.
type oldMembers struct {
	cfg       *Config
	releaseOf map[string]string // by member name
}

// watches reports whether this agent reports a member. Every agent reports servers, because the leader may be the old one.
// Only servers report client agents, or one forgotten host would make a whole fleet warn.
func (o *oldMembers) watches(m Member) bool {
	if o.cfg.Kind == WAN {
		return m.Meta.Datacenter != o.cfg.Tags.Datacenter
	}
	return m.Meta.Server || o.cfg.Tags.Server
}

func (o *oldMembers) observe(e Event) {
	m := e.Member
	alive := e.Type == MemberJoin || e.Type == MemberUpdate
	tooOld := m.Meta.Release != "" && !release.AtLeast(m.Meta.Release, release.Previous)
	switch {
	case alive && tooOld && o.watches(m):
		o.releaseOf[m.Name] = m.Meta.Release
	case o.releaseOf[m.Name] != "":
		delete(o.releaseOf, m.Name)
	default:
		return
	}
	o.cfg.Problems.Report(problem.UnsupportedRelease, o.cfg.Kind.String(), o.err())
}

func (o *oldMembers) err() error {
	if len(o.releaseOf) == 0 {
		return nil
	}
	var named []string
	for name := range o.releaseOf {
		if len(named) == maxOldMembersNamed {
			break
		}
		version := o.releaseOf[name]
		if version == unnumberedRelease {
			version = "a release without a number"
		}
		named = append(named, name+" runs "+version)
	}
	slices.Sort(named)
	if more := len(o.releaseOf) - len(named); more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("release %s works only beside %s or later: %s", release.Current, release.Previous, strings.Join(named, ", "))
}
