package server

import (
	"lictor/gossip"
	"lictor/internal/mesh/configentry"
	"lictor/raftstore"
)

// configEntryVersion returns the highest version of config entry commands that every Raft peer can apply.
func (s *Server) configEntryVersion(node *raftstore.Node) int {
	peers, _, err := node.Servers()
	if err != nil {
		return 0
	}
	return lowestEntryVersion(s.NodeID, peers, s.LAN.Members())
}

// lowestEntryVersion counts a peer that gossip does not know as version 0.
func lowestEntryVersion(self string, peers []raftstore.Server, members []gossip.Member) int {
	advertised := map[string]int{self: configentry.CommandVersion}
	for _, m := range members {
		if m.Meta.Server && m.Meta.ID != self {
			advertised[m.Meta.ID] = m.Meta.ConfigEntryVersion
		}
	}
	version := configentry.CommandVersion
	for _, p := range peers {
		version = min(version, advertised[p.ID])
	}
	return version
}
