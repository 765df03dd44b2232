package controller

import (
	"slices"
	"testing"
)

// threeVoters returns a pass over a healthy cluster.
func threeVoters() *pass {
	p := &pass{set: &statefulSet{}}
	p.set.Metadata.Name, p.set.Spec.Replicas, p.set.Status.Replicas = "lictor", 3, 3
	for i := range 3 {
		p.servers = append(p.servers, server{name: p.set.podName(i), uid: "uid", running: true, voting: true, ready: true, peers: 3})
	}
	return p
}

func TestStalePeers(t *testing.T) {
	for _, test := range []struct {
		name  string
		pods  int    // including surplus ones
		third string // the node ID in lictor-2
		peer  raftPeer
		stale bool
	}{
		{"a current server", 3, "c", raftPeer{"c", "lictor-2"}, false},
		{"a server that is down", 3, "", raftPeer{"c", "(unknown)"}, false},
		{"a replaced volume", 3, "new", raftPeer{"c", "(unknown)"}, true},
		{"a surplus server", 3, "c", raftPeer{"d", "lictor-3"}, true},
		{"a surplus server that is still leaving", 4, "c", raftPeer{"d", "lictor-3"}, false},
		{"a surplus server that has moved to a VM", 3, "c", raftPeer{"d", "vm"}, false},
		{"an outside server with a similar name", 3, "c", raftPeer{"x", "lictor-4"}, false},
		{"a dead outside server", 3, "c", raftPeer{"x", "(unknown)"}, false},
	} {
		p, ids, peers := threeVoters(), []string{"a", "b", test.third}, []raftPeer{test.peer}
		p.set.Status.Replicas = test.pods
		record := peerRecord{Ordinals: map[string]int{"a": 0, "b": 1, "c": 2, "d": 3}}
		record.update(ids, peers)
		if got := slices.Contains(record.stalePeers(p, ids, peers), test.peer); got != test.stale {
			t.Errorf("%s: stale is %t, want %t", test.name, got, test.stale)
		}
	}
}

func TestCannotSpare(t *testing.T) {
	for _, test := range []struct {
		name    string
		change  func(*pass)
		blocked bool
	}{
		{"healthy", func(*pass) {}, false},
		{"the budget counts an unready pod itself", func(p *pass) { p.servers[0] = server{} }, false},
		{"a ready pod without a leader", func(p *pass) { p.servers[0].isolated = true }, true},
		{"a surplus pod", func(p *pass) { p.set.Status.Replicas = 4 }, true},
		{"a dead voter", func(p *pass) { p.servers[0].peers = 4 }, true},
		{"a healthy outside voter", func(p *pass) { p.servers[0].peers, p.peersHealthy = 4, true }, false},
	} {
		p := threeVoters()
		test.change(p)
		if err := cannotSpare(p); (err != nil) != test.blocked {
			t.Errorf("%s: got %v, want blocked = %t", test.name, err, test.blocked)
		}
	}
}
