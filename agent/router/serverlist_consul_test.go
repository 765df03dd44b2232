package router

import (
	"slices"
	"strings"
	"testing"

	"lictor/gossip"
	"lictor/internal/rpc"
)

// consulServerMember returns the gossip member of a live Consul server.
func consulServerMember(i int, build string) gossip.Member {
	m := serverMember(i)
	m.Recognized, m.ConsulServer, m.Meta.Build = false, true, build
	return m
}

func TestServerListWithConsulServers(t *testing.T) {
	event := func(kind gossip.EventType, m gossip.Member, status gossip.Status) gossip.Event {
		m.Status = status
		return gossip.Event{Type: kind, Member: m}
	}
	join := func(m gossip.Member) gossip.Event { return event(gossip.MemberJoin, m, gossip.StatusAlive) }
	var (
		consul, lictor = consulServerMember(1, "1.21.4:abcdef"), serverMember(2)
		failed, left   = event(gossip.MemberFail, lictor, gossip.StatusFailed), event(gossip.MemberLeave, lictor, gossip.StatusLeft)
		reaped         = event(gossip.MemberReap, lictor, gossip.StatusFailed)

		onlyConsul = []rpc.Target{{ID: "id-1", Address: "10.0.0.1:8300", ConsulVersion: "1.21.4"}}
		onlyLictor = []rpc.Target{{ID: "id-2", Address: "10.0.0.2:8300"}}
	)
	type events = []gossip.Event
	for _, c := range []struct {
		name         string
		allowsConsul bool
		events       events
		want         []rpc.Target
	}{
		{"listed with version", true, events{join(consul)}, onlyConsul},
		{"listed without build tag", true, events{join(consulServerMember(1, ""))}, []rpc.Target{{ID: "id-1", Address: "10.0.0.1:8300", ConsulVersion: "unknown"}}},
		{"removed on failure", true, events{join(consul), event(gossip.MemberFail, consul, gossip.StatusFailed)}, nil},
		{"not allowed", false, events{join(consul)}, nil},
		{"not allowed after Lictor left", false, events{join(consul), join(lictor), left}, nil},
		{"hidden when Lictor joins", true, events{join(consul), join(lictor)}, onlyLictor},
		{"hidden when Lictor joined first", true, events{join(lictor), join(consul)}, onlyLictor},
		{"hidden while Lictor has failed", true, events{join(consul), join(lictor), failed}, nil},
		{"hidden while another Lictor server remains", true, events{join(consul), join(lictor), join(serverMember(3)),
			event(gossip.MemberLeave, serverMember(3), gossip.StatusLeft), failed}, nil},
		{"listed after Lictor left", true, events{join(consul), join(lictor), left}, onlyConsul},
		{"listed after failed Lictor left", true, events{join(consul), join(lictor), failed, left}, onlyConsul},
		{"listed after failed Lictor was reaped", true, events{join(consul), join(lictor), failed, reaped}, onlyConsul},
		{"listed after rollback under the same name", true, events{join(serverMember(1)), join(consul)}, onlyConsul},
	} {
		t.Run(c.name, func(t *testing.T) {
			viaSet, viaUpdate := newServerList("me", noDistance), newServerList("me", noDistance)
			viaSet.allowsConsul, viaUpdate.allowsConsul = c.allowsConsul, c.allowsConsul
			var members []gossip.Member
			for _, e := range c.events {
				members = slices.DeleteFunc(members, func(m gossip.Member) bool { return m.Name == e.Member.Name })
				if e.Type != gossip.MemberReap {
					members = append(members, e.Member)
				}
				viaSet.Set(members)
				viaUpdate.Update(e)
			}
			wantConsul := len(c.want) > 0 && c.want[0].ConsulVersion != ""
			for method, list := range map[string]*ServerList{"Set": viaSet, "Update": viaUpdate} {
				if got := list.All(); !slices.Equal(got, c.want) || list.RunsConsul() != wantConsul {
					t.Errorf("%s: got %+v and RunsConsul=%t, want %+v and %t", method, got, list.RunsConsul(), c.want, wantConsul)
				}
			}
		})
	}
}

func TestHiddenConsulServersAreExplained(t *testing.T) {
	consul, lictor, failed := consulServerMember(1, "1.21.4"), serverMember(2), serverMember(2)
	failed.Status = gossip.StatusFailed
	for name, c := range map[string]struct {
		members []gossip.Member
		want    bool
	}{
		"rollback":      {[]gossip.Member{consul, failed}, true},
		"outage":        {[]gossip.Member{failed}, false},
		"after cutover": {[]gossip.Member{consul, lictor}, false},
		"only Consul":   {[]gossip.Member{consul}, false},
	} {
		list := newServerList("me", noDistance)
		list.allowsConsul = true
		list.Set(c.members)
		err := list.ExplainEmpty()
		named := err != nil && strings.Contains(err.Error(), "force-leave -wan") && strings.Contains(err.Error(), failed.Name)
		if (err != nil) != c.want || named != c.want {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
