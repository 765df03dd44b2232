package gossip

import (
	"context"
	"testing"
	"time"
)

func TestOnePerIDChoosesTheNewName(t *testing.T) {
	for _, name := range []string{"before", "renamed"} { // on both sides of "node2"
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *sim) {
				s.formPool(3, server(""))
				observer := s.pools[0]
				expect := func(old, current Status) {
					t.Helper()
					s.until(time.Minute, "the names are "+old.String()+" and "+current.String(), func() bool {
						return statusOf(observer, "node2") == old && statusOf(observer, name) == current
					})
					servers := observer.OnePerID(observer.Servers())
					chosen := observer.OnePerID(observer.MembersWithID("id-2"))
					if len(servers) != 3 || len(chosen) != 1 || chosen[0].Name != name {
						t.Fatalf("old name %v, new name %v: %d servers, and the ID belongs to %+v", old, current, len(servers), chosen)
					}
				}
				start := func() {
					s.join(s.start(2, func(c *Config) {
						server("")(c)
						c.NodeName = name
					}), 1)
				}
				s.kill(2)
				start()
				expect(StatusAlive, StatusAlive)
				expect(StatusFailed, StatusAlive)
				s.kill(2)
				expect(StatusFailed, StatusFailed)
				start()
				expect(StatusFailed, StatusAlive)
				if err := observer.ForceLeave(context.Background(), "node2", false); err != nil {
					t.Fatal(err)
				}
				expect(StatusLeft, StatusAlive)
				if m, _ := observer.Member(name); observer.HasLeft(m) {
					t.Error("the running server counts as left")
				}
				s.kill(2)
				expect(StatusLeft, StatusFailed)
			})
		})
	}
}
