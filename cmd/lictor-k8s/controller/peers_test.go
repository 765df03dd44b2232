package controller

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"

	"lictor/internal/apiclient"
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

func TestUpdateMinQuorumKeepsConcurrentChange(t *testing.T) {
	var stored struct{ MinQuorum, MaxTrailingLogs, ModifyIndex int }
	stored.MinQuorum, stored.MaxTrailingLogs, stored.ModifyIndex = 3, 250, 7
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			_ = json.NewEncoder(w).Encode(stored)
			if stored.ModifyIndex == 7 { // an operator writes after the first read
				stored.MaxTrailingLogs, stored.ModifyIndex = 500, 8
			}
			return
		}
		cas := r.URL.Query().Get("cas")
		fmt.Fprint(w, (cas == "" || cas == strconv.Itoa(stored.ModifyIndex)) && json.NewDecoder(r.Body).Decode(&stored) == nil)
	}))
	defer server.Close()
	api, err := apiclient.New(apiclient.Config{Address: server.Listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	if err := updateMinQuorum(t.Context(), api, 3, 5); err == nil {
		t.Error("the first pass succeeded, so it would not be repeated")
	}
	if err := updateMinQuorum(t.Context(), api, 3, 5); err != nil {
		t.Errorf("second pass: %v", err)
	}
	server.Close() // waits for the handlers
	if stored.MinQuorum != 5 || stored.MaxTrailingLogs != 500 {
		t.Errorf("the configuration is %+v, want MinQuorum 5 and MaxTrailingLogs 500", stored)
	}
}
