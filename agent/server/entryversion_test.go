package server

import (
	"testing"

	"lictor/gossip"
	"lictor/raftstore"
)

func TestLowestEntryVersion(t *testing.T) {
	var members []gossip.Member
	for id, version := range map[string]int{"old": 0, "new": 1} {
		tags, _ := gossip.ParseTags(gossip.Tags{Server: true, ID: id, ConfigEntryVersion: version}.Encode())
		members = append(members, gossip.Member{Meta: tags})
	}
	for peer, want := range map[string]int{"old": 0, "new": 1, "unknown": 0} {
		if got := lowestEntryVersion("self", []raftstore.Server{{ID: "self"}, {ID: peer}}, members); got != want {
			t.Errorf("with peer %q: version %d, want %d", peer, got, want)
		}
	}
}
