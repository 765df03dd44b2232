package verify

import (
	"fmt"
	"strings"
	"testing"
)

// compared returns a round over servers written as "STATE/LINEAGE", or "-" for one that did not respond. The suffix "?" marks a
// nonvoter. The first server is the leader.
func compared(servers string) *round {
	r := &round{Report: Report{Status: NotCompared}, leader: "0", digests: map[string]*Digest{}, diverged: map[string]bool{}}
	for i, s := range strings.Fields(servers) {
		s, nonvoter := strings.CutSuffix(s, "?")
		r.Servers = append(r.Servers, Replica{ID: fmt.Sprint(i), Voter: !nonvoter, Status: NotCompared})
		if content, lineage, ok := strings.Cut(s, "/"); ok {
			r.digests[fmt.Sprint(i)] = &Digest{Lineage: lineage, Tables: map[string]string{"kvs": content, "nodes": "same"}}
		}
	}
	r.compare()
	return r
}

func TestWhichServersStop(t *testing.T) {
	for _, c := range []struct{ name, first, second, want string }{
		{"all equal", "a/x a/y a/z", "", "equal equal equal"},
		{"a single server", "a/x", "", "not-compared"},
		{"one is down", "a/x a/x -", "", "equal equal not-compared"},
		{"a follower differs twice", "a/x a/x b/x", "c/x c/x d/x", "equal equal stopped"},
		{"the leader differs twice", "b/x a/x a/x", "b/x a/x a/x", "stopped equal equal"},
		{"a nonvoter differs twice", "a/x a/x - b/x?", "a/x a/x - b/x?", "equal equal not-compared stopped"},
		{"the difference disappears", "a/x a/x b/x", "c/x c/x c/x", "equal equal different"},
		{"the second round fails", "a/x a/x b/x", "", "equal equal different"},
		{"the second round blames another", "a/x a/x b/x", "a/x b/x a/x", "equal different equal"},
		{"the majority is gone in the second round", "a/x a/x b/x", "a/x - b/x", "different not-compared different"},
		{"another lineage", "a/x a/x b/y", "a/x a/x b/y", "equal equal different"},
		{"a copy is no witness", "b/x b/y a/x", "b/x b/y a/x", "equal equal different"},
		{"the leader is the copy", "b/y b/x a/x", "b/y b/x a/x", "equal equal different"},
		{"a chain of copies", "b/x b/y b/z a/x a/x", "b/x b/y b/z a/x a/x", "equal equal equal different different"},
		{"two copies of one snapshot", "b/x b/y b/y b/z a/x", "b/x b/y b/y b/z a/x", "equal equal equal equal different"},
		{"a copy completes no majority", "a/x a/x a/y b/x -", "a/x a/x a/y b/x -", "equal equal equal different not-compared"},
		{"a nonvoter completes no majority", "a/x a/x? a/y b/x", "a/x a/x? a/y b/x", "equal equal equal different"},
		{"a majority beside a copy", "a/y a/x a/x a/x b/x", "a/y a/x a/x a/x b/x", "equal equal equal equal stopped"},
		{"all differ", "a/x b/x c/x", "a/x b/x c/x", "different different different"},
		{"two voters", "a/x b/x", "a/x b/x", "different different"},
		{"two of five agree", "a/x a/x b/x - -", "a/x a/x b/x - -", "equal equal different not-compared not-compared"},
		{"nonvoters make no majority", "a/x a/x? a/x? b/x -", "a/x a/x? a/x? b/x -", "different different different different not-compared"},
		{"a sole voter is no majority", "a/x b/x?", "a/x b/x?", "equal different"},
		{"no resync from a wrong leader", "b/x c/x a/x a/x a/x", "b/x c/x a/x a/x a/x", "stopped different equal equal equal"},
	} {
		var second *round
		if c.second != "" {
			second = compared(c.second)
		}
		report := conclude(compared(c.first), second)
		var got []string
		for _, s := range report.Servers {
			if s.Status == Different && (fmt.Sprint(s.Tables) != "[kvs]" || s.Stopped == (s.Detail != "") || report.Status != Different) {
				t.Errorf("%s: %+v in a report with status %s", c.name, s, report.Status)
			}
			if s.Stopped {
				s.Status = "stopped"
			}
			got = append(got, s.Status)
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestWhichLineageIsAdopted(t *testing.T) {
	for servers, want := range map[string]string{
		"a/y a/y a/x":         "y",
		"a/y a/y a/y a/x b/w": "y",
		"a/x a/y a/z":         "verified",
		"a/x a/y -":           "verified", // not x, which the absent server may have
		"a/x a/y":             "verified", // nor if that server was removed
		"a/y a/x b/w":         "",
		"a/x a/x - - -":       "",
	} {
		if got, _, _ := strings.Cut(compared(servers).Lineage, "-"); got != want {
			t.Errorf("%s: got lineage %q, want %q", servers, got, want)
		}
	}
}
