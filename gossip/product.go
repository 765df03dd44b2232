package gossip

import (
	"log/slog"
)

// provesLictor reports whether the tags include one that Consul never sends.
func (t Tags) provesLictor() bool {
	return t.Lictor || t.ClusterID != "" || t.Release != "" || t.Transport != OverUDP
}

func (m Member) mayBeConsulServer() bool {
	return m.Recognized && m.Meta.Server && !m.Meta.provesLictor()
}

// serverProducts distinguishes Lictor servers from Consul servers by their tags.
type serverProducts struct {
	enabled bool // false treats every server as Lictor
	own     Tags // of this agent
	log     *slog.Logger
}

// classify marks m if it is a Consul server.
func (s *serverProducts) classify(m Member) Member {
	if s.enabled && m.mayBeConsulServer() {
		m.Recognized, m.ConsulServer = false, true
	}
	return m
}

// observe returns the classified event.
func (s *serverProducts) observe(e Event) Event {
	e.Member = s.classify(e.Member)
	if e.Member.ConsulServer && (e.Type == MemberJoin || e.Type == MemberUpdate) {
		s.logIgnored(e.Member)
	}
	return e
}

// logIgnored warns a server of a Consul server in its own datacenter. Client agents and other datacenters use such a server.
func (s *serverProducts) logIgnored(m Member) {
	if !s.own.Server || s.own.Datacenter != m.Meta.Datacenter {
		return
	}
	s.log.Warn("ignoring Consul server: Lictor does not use it for Raft or RPC; stop it if it is still running (see docs/operations/migrating.md)",
		"server", m.Name, "address", m.AddrPort().String(), "build", m.Meta.Build)
}
