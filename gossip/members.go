package gossip

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/hashicorp/serf/serf"
)

// Status is the state of a member. The values match /v1/agent/members.
type Status int

// The states of a member.
const (
	StatusNone Status = iota
	StatusAlive
	StatusLeaving
	StatusLeft
	StatusFailed
)

// String returns the state as `members` prints it: alive, leaving, left, failed or none.
func (s Status) String() string {
	if s < StatusNone || s > StatusFailed {
		s = StatusNone
	}
	return [...]string{"none", "alive", "leaving", "left", "failed"}[s]
}

// Member is a point-in-time copy of a pool member.
type Member struct {
	Name   string
	Addr   netip.Addr
	Port   uint16
	Status Status
	// Tags are the tags that API clients may see.
	Tags map[string]string
	// Meta is the parsed form of all tags, including hidden ones. Recognized is false if the member lacks valid agent tags.
	Meta       Tags
	Recognized bool
	// ConsulServer marks a server that is not known to run Lictor. Recognized is false for it, but true for Consul client agents.
	ConsulServer bool

	Versions MemberVersions
}

// MemberVersions are a member's memberlist (Protocol) and serf (Delegate) protocol versions.
type MemberVersions struct {
	ProtocolMin, ProtocolMax, ProtocolCur uint8
	DelegateMin, DelegateMax, DelegateCur uint8
}

// IsServer reports whether the member is a server of either product.
func (m Member) IsServer() bool { return m.ConsulServer || m.Recognized && m.Meta.Server }

// AddrPort returns the member's gossip address.
func (m Member) AddrPort() netip.AddrPort { return netip.AddrPortFrom(m.Addr, m.Port) }

func memberOf(m serf.Member) Member {
	meta, recognized := ParseTags(m.Tags)
	return Member{
		Name:       m.Name,
		Addr:       addrOf(m.Addr),
		Port:       m.Port,
		Status:     Status(m.Status),
		Tags:       publicTags(m.Tags),
		Meta:       meta,
		Recognized: recognized,
		Versions: MemberVersions{
			ProtocolMin: m.ProtocolMin, ProtocolMax: m.ProtocolMax, ProtocolCur: m.ProtocolCur,
			DelegateMin: m.DelegateMin, DelegateMax: m.DelegateMax, DelegateCur: m.DelegateCur,
		},
	}
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

// features returns the sorted Consul server features in a tag map, or nil if there are none.
func features(m map[string]string) []string {
	var out []string
	for k, v := range m {
		if name, ok := strings.CutPrefix(k, tagFeature); ok && v == tagYes {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

func sortMembers(ms []Member) {
	slices.SortFunc(ms, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
}
