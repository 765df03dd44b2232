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
		// One word per pod: ready, leader, lagging (runs but is not ready) or down. A "*" marks an outdated pod.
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
		{"five servers with one down", "down leader* ready* ready* ready*", 5, wait},
		{"departed servers still count", "leader* ready* ready*", 5, wait},
		{"one server", "leader*", 1, "0"},
	} {
		var servers []server
		for i, word := range strings.Fields(test.pods) {
			state, outdated := strings.CutSuffix(word, "*")
			s := server{name: strconv.Itoa(i), outdated: outdated, running: state != "down", leader: state == "leader"}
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
