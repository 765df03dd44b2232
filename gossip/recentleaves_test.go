package gossip

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestRecentLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, early := new(Pool), Tags{ID: "id", ReconnectTimeout: time.Minute}
		observe := func(name string, tags Tags, events ...EventType) {
			for _, e := range events {
				p.leaves.observe(Event{Type: e, Member: Member{Name: name, Meta: tags}})
			}
		}
		observe("evicted", early, MemberLeave)
		for i := range 2 * leavesPerGeneration {
			observe(strconv.Itoa(i), early, MemberLeave)
		}
		observe("Left", early, MemberLeave, MemberReap)
		observe("failed", early, MemberFail, MemberReap)
		observe("returned", early, MemberLeave, MemberReap, MemberJoin, MemberFail, MemberReap)
		observe("no-timeout", Tags{}, MemberLeave, MemberReap)
		observe("server", Tags{Server: true, ReconnectTimeout: time.Minute}, MemberLeave, MemberReap)
		for _, name := range []string{"evicted", "failed", "returned", "no-timeout", "server"} {
			if p.RecentlyLeft(name) != nil {
				t.Errorf("%s counts as left", name)
			}
		}
		for _, name := range []string{"LEFT", strconv.Itoa(leavesPerGeneration)} {
			if m := p.RecentlyLeft(name); m == nil || m.Meta.ID != "id" {
				t.Errorf("%s: got %+v", name, m)
			}
		}
		if time.Sleep(tombstoneMin + 1); p.RecentlyLeft("Left") != nil {
			t.Error("the leave outlasts the tombstone timeout")
		}
	})
}
