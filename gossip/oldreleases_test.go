package gossip

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/release"
)

func TestOldReleasesAreReported(t *testing.T) {
	running := func(version string, server bool) func(*Config) {
		return func(c *Config) { c.Tags.Lictor, c.Tags.Release, c.Tags.Server = version != "", version, server }
	}
	simulate(t, func(s *sim) {
		server, client := s.tracked(1, running(release.Current, true)), s.tracked(2, running(release.Current, false))
		s.join(client, 1)
		s.join(s.start(3, running(release.Previous, true)), 1)
		s.join(s.start(4, running("", false)), 1)
		s.requireNoProblems(5*time.Second, server, client)

		oldClient := s.start(5, running("0.11.0", false))
		s.join(oldClient, 1)
		s.requireNoProblems(10*time.Minute, client)
		if !reports(server, problem.UnsupportedRelease, "node5 runs 0.11.0") {
			s.t.Fatalf("the server reports %+v", server.cfg.Problems.List())
		}

		oldServer := s.start(6, running("0.7.0", true))
		s.join(oldServer, 1)
		s.until(5*time.Second, "the client names the server", func() bool { return reports(client, problem.UnsupportedRelease, "node6 runs 0.7.0") })

		upgraded := oldServer.cfg.Tags
		upgraded.Release = release.Previous
		if err := oldServer.SetTags(s.t.Context(), upgraded); err != nil {
			s.t.Fatal(err)
		}
		if err := oldClient.Leave(s.t.Context()); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		s.requireNoProblems(time.Second, server, client)
	})
}

func TestOldServersOfOtherDatacentersAreCounted(t *testing.T) {
	tracker := problem.NewTracker(slog.New(slog.DiscardHandler), problem.Kinds())
	defer tracker.Stop()
	old := oldMembers{cfg: &Config{Kind: WAN, Tags: Tags{Server: true, Datacenter: "dc0"}, Problems: tracker}, releaseOf: map[string]string{}}
	event := func(kind EventType, i int) {
		old.observe(Event{Type: kind, Member: Member{Name: fmt.Sprint("s", i), Meta: Tags{Server: true, Datacenter: fmt.Sprint("dc", i), Release: "0.9.0"}}})
	}
	for i := range 21 {
		event(MemberJoin, i)
	}
	if got := tracker.LastError(problem.UnsupportedRelease); !strings.HasSuffix(got, "and 15 more") {
		t.Errorf("got %q", got)
	}
	for i := range 20 {
		event(MemberFail, i)
	}
	if got := tracker.LastError(problem.UnsupportedRelease); !strings.HasSuffix(got, ": s20 runs 0.9.0") {
		t.Errorf("got %q", got)
	}
}
