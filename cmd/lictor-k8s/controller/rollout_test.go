package controller

import (
	"strconv"
	"strings"
	"testing"
)

func TestNextToReplace(t *testing.T) {
	const wait, done = "wait", "done"
	for _, test := range []struct {
		name string
		// One word per pod: ready, leader, lagging (runs but is not ready), down or missing. A "*" marks an outdated pod.
		pods  string
		peers int
		want  string
	}{
		{"nothing to do", "leader ready ready", 3, done},
		{"highest follower first", "ready* ready* leader*", 3, "1"},
		{"leader last", "ready ready leader*", 3, "2"},
		{"an updated pod is down", "down leader* ready*", 3, wait},
		{"an updated pod is catching up", "leader* ready* lagging", 3, wait},
		{"the last pod is catching up", "leader ready lagging", 3, wait},
		{"an outdated pod that is down goes first", "down* leader* ready*", 3, "0"},
		{"an unready pod outside the majority", "lagging* leader* ready*", 3, "0"},
		{"an unready pod inside the majority", "down lagging* leader*", 3, wait},
		{"no leader", "lagging* lagging* lagging*", 3, wait},
		{"all crash", "down* down* down*", 3, "2"},
		{"a crash while the update cannot start", "leader* down* down", 3, wait},
		{"an unready pod while the update cannot start", "leader* ready* ready* lagging* down", 5, wait},
		{"the update starts, and needs a majority", "down* down* lagging", 3, "1"},
		{"a rollback while another pod is down", "lagging down down*", 3, "2"},
		{"a missing pod says nothing about the update", "lagging* down* missing", 3, "1"},
		{"five servers with one down", "down leader* ready* ready* ready*", 5, wait},
		{"departed servers still count", "leader* ready* ready*", 5, wait},
		{"one server", "leader*", 1, "0"},
	} {
		var servers []server
		for i, word := range strings.Fields(test.pods) {
			state, outdated := strings.CutSuffix(word, "*")
			s := server{name: strconv.Itoa(i), outdated: outdated, leader: state == "leader"}
			if state != "missing" {
				s.uid, s.running = "uid", state != "down"
			}
			if state == "ready" || state == "leader" {
				s.voting, s.ready, s.peers = true, true, test.peers
			}
			servers = append(servers, s)
		}
		got := done
		next, err := nextToReplace(servers)
		if next != nil {
			got = next.name
		} else if err != nil {
			got = wait
		}
		if got != test.want {
			t.Errorf("%s: got %s (%v), want %s", test.name, got, err, test.want)
		}
	}
}
