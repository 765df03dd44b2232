package gossip

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// checkTable compares the lookups of a pool with serf's member list, and returns the statuses of the servers.
func checkTable(t *testing.T, p *Pool) (serverStatuses []Status) {
	t.Helper()
	members := p.Members()
	compare := func(desc string, got []Member, match func(Member) bool) {
		t.Helper()
		want := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !match(m) })
		if fmt.Sprint(want) != fmt.Sprint(got) {
			t.Fatalf("%s of %s: %s", desc, p.cfg.NodeName, cmp.Diff(want, got, cmpopts.EquateComparable(simAddr(0).Addr())))
		}
	}
	compare("servers", p.Servers(), func(m Member) bool { return m.Meta.Server })
	clients, registering := 0, map[string]bool{}
	for i := range members {
		m := &members[i]
		if m.Meta.Server {
			serverStatuses = append(serverStatuses, m.Status)
		}
		if m.Status == StatusLeaving {
			m.Status = StatusAlive
		}
		if !m.Meta.Server && m.Status == StatusAlive {
			clients++
		}
		if m.Meta.ClusterRegistration {
			registering[m.Name] = m.Status == StatusAlive
		}
	}
	for i := 1; i <= churnHosts; i++ {
		c := simConfig(i)
		compare("name", p.MembersNamed(strings.ToUpper(c.NodeName)), func(m Member) bool { return strings.EqualFold(m.Name, c.NodeName) })
		compare("ID", p.MembersWithID(c.Tags.ID), func(m Member) bool { return m.Meta.ID == c.Tags.ID })
		compare("address", p.MembersAt(simAddr(i).Addr()), func(m Member) bool { return m.Addr == simAddr(i).Addr() })
	}
	got := map[string]bool{}
	p.EachRegisteringMember(func(name string, _, alive bool) { got[name] = alive })
	if !cmp.Equal(got, registering) || p.NumLiveClients() != clients {
		t.Fatalf("%s: registering %v, want %v; %d clients, want %d", p.cfg.NodeName, got, registering, p.NumLiveClients(), clients)
	}
	return serverStatuses
}

const churnHosts = 5

// Members join, change their role, tags and the case of their name, leave, fail and are pruned or reaped.
func TestTableMatchesSerf(t *testing.T) {
	simulate(t, func(s *sim) {
		random, ctx := rand.New(rand.NewPCG(1, 2)), context.Background()
		first := s.start(1, func(c *Config) { c.Tags.Server, c.ReconnectTimeout = true, 20*time.Second })
		running, seen := map[int]*Pool{}, map[Status]bool{}
		watch := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(400 * time.Millisecond) {
				synctest.Wait()
				for _, status := range checkTable(t, first) {
					seen[status] = true
				}
			}
		}
		for step := range 40 {
			i := 2 + random.IntN(churnHosts-1)
			switch p, action := running[i], random.IntN(3); {
			case p == nil && action == 0:
				_ = first.ForceLeave(ctx, simConfig(i).NodeName, step%2 == 0) // the member may be unknown
			case p == nil:
				running[i] = s.start(i, func(c *Config) {
					c.Tags.Server, c.Tags.ClusterRegistration = random.IntN(3) > 0, random.IntN(2) == 0
					if action == 1 {
						c.NodeName = strings.ToUpper(c.NodeName)
					}
				})
				s.join(running[i], 1)
			case action == 0:
				tags := p.cfg.Tags
				tags.ClusterRegistration, tags.Expect = !tags.ClusterRegistration, step
				_ = p.SetTags(ctx, tags) // a timeout does not matter here
			default:
				if action == 1 {
					go p.Leave(ctx)
					watch(4 * time.Second)
					checkTable(t, p)
				}
				s.kill(i)
				delete(running, i)
			}
			watch(4 * time.Second)
		}
		if len(seen) != 4 {
			t.Errorf("the servers had only the statuses %v", seen)
		}
	})
}
