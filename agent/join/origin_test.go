package join

import (
	"testing"
	"time"

	"lictor/raftstore"
)

func TestCopyAge(t *testing.T) {
	type origins = []raftstore.Origin
	reply := func(age time.Duration, sameClock bool) raftstore.Origin {
		return raftstore.Origin{Cluster: "new", Ancestors: []raftstore.Ancestor{{Cluster: "old", Age: age, SameClock: sameClock}}}
	}
	chain := []raftstore.Ancestor{{Cluster: "old", Age: time.Hour}, {Cluster: "staging", Age: time.Second, SameClock: true}}
	for name, c := range map[string]struct {
		origins origins
		want    time.Duration
	}{
		"older servers":                 {origins{{}, {}}, -1},
		"one upgraded server":           {origins{{}, reply(time.Minute, false)}, time.Minute},
		"unrelated cluster":             {origins{{Cluster: "new", Ancestors: chain[1:]}}, -1},
		"response from a third cluster": {origins{{Cluster: "third", Ancestors: chain}}, -1},
		"new copy of an old copy":       {origins{{Cluster: "new", Ancestors: chain}}, time.Hour},
		"followers with wrong clocks":   {origins{reply(time.Hour, false), reply(time.Minute, true), reply(-time.Hour, false)}, time.Minute},
		"slow clock, leader replaced":   {origins{reply(time.Hour, false), reply(time.Second, false)}, time.Hour},
		"clock set back":                {origins{reply(-time.Hour, true)}, -time.Hour},
	} {
		if got := copyAge(c.origins, "old", "new"); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
