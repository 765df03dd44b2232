package apiclient

import (
	"context"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// MembersPath is the path of the list of gossip members.
const MembersPath = "/v1/agent/members"

// Members returns the members of the LAN pool that the token can read, including those that have left.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	return getAs[[]Member](ctx, c, MembersPath, nil)
}

// WANMembers is Members for the WAN pool, which only servers know.
func (c *Client) WANMembers(ctx context.Context) ([]Member, error) {
	return getAs[[]Member](ctx, c, MembersPath, url.Values{"wan": {"1"}})
}

// Member is a gossip pool member.
type Member struct {
	Name   string
	Addr   string
	Port   uint16
	Tags   map[string]string
	Status int
}

// memberStates lists the status names in numeric order.
const memberStates = "none alive leaving left failed"

// State returns the name of the gossip status.
func (m Member) State() string {
	names := strings.Fields(memberStates)
	if m.Status < 0 || m.Status >= len(names) {
		return "unknown"
	}
	return names[m.Status]
}

// Address returns the gossip address as host:port.
func (m Member) Address() string { return net.JoinHostPort(m.Addr, strconv.Itoa(int(m.Port))) }

// IsServer reports whether the member is a server.
func (m Member) IsServer() bool { return m.Tags["role"] == "consul" }

// Segment returns the network segment for display. Servers belong to all segments.
func (m Member) Segment() string {
	switch s := m.Tags["segment"]; {
	case s != "":
		return s
	case m.IsServer():
		return "<all>"
	default:
		return "<default>"
	}
}
