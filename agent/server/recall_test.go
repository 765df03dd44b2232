package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/schema"
	"lictor/internal/state"
)

// A recallScene is a catalog and the leader's memory of the nodes that it removed from it.
type recallScene struct {
	removals
	t   *testing.T
	log *state.Local
}

func runRecallScene(t *testing.T, test func(s recallScene)) {
	synctest.Test(t, func(t *testing.T) {
		log, err := state.NewLocal(10, schema.Tables()...)
		if err != nil {
			t.Fatal(err)
		}
		test(recallScene{newRemovals(), t, log})
	})
}

func (s recallScene) apply(command state.Command) {
	if _, err := s.log.Apply(s.t.Context(), command); err != nil {
		s.t.Fatal(err)
	}
}

func (s recallScene) register(node string, services ...string) {
	for _, name := range services {
		s.apply(&catalog.Register{Node: node, Address: "::1", Service: &catalog.Instance{ID: name, Service: name}})
	}
}

func (s recallScene) remove(node string) {
	s.add(s.log.DB().ReadUnwatched(), node)
	s.apply(&catalog.Deregister{Node: node})
}

// requests returns the names in each request that the leader sends until it has nobody left to ask.
func (s recallScene) requests() (all [][]string) {
	for len(s.returned) > 0 {
		time.Sleep(disputeInterval)
		if names := s.takeDue(s.log.DB().ReadUnwatched()); len(names) > 0 {
			all = append(all, names)
		}
	}
	return all
}

func TestWhichReturnedAgentsAreAskedToSync(t *testing.T) {
	for name, c := range map[string]struct {
		whileAbsent func(s recallScene)
		want        int
	}{
		"it lacks its rows":       {func(recallScene) {}, recallAttempts},
		"it lacks some rows":      {func(s recallScene) { s.register("n", "web") }, recallAttempts},
		"it has synced":           {func(s recallScene) { s.register("n", "web", "db") }, 0},
		"it was removed long ago": {func(s recallScene) { time.Sleep(2 * removalMemory); s.expire() }, 0},
		"it was removed twice":    {func(s recallScene) { s.register("n", "web"); s.remove("n"); s.register("n", "web") }, recallAttempts},
	} {
		t.Run(name, func(t *testing.T) {
			runRecallScene(t, func(s recallScene) {
				s.register("n", "web", "db")
				s.remove("n")
				c.whileAbsent(s)
				s.noteAlive("n")
				s.noteAlive("never removed")
				if got := s.requests(); len(got) != c.want {
					s.t.Errorf("got the requests %v, want %d", got, c.want)
				}
			})
		})
	}
}

func TestManyReturnedAgentsAreAskedInSmallRequests(t *testing.T) {
	runRecallScene(t, func(s recallScene) {
		const nodes = 50
		for i := range nodes {
			name := fmt.Sprintf("%060d", i)
			s.register(name, "web")
			s.remove(name)
			s.noteAlive(name)
		}
		requests := s.requests()
		for _, names := range requests {
			if size := len(strings.Join(names, "")); size > maxRecallBytes {
				s.t.Errorf("a request has %d bytes of names", size)
			}
		}
		if got := len(slices.Concat(requests...)); got != nodes*recallAttempts {
			s.t.Errorf("asked %d times, want %d", got, nodes*recallAttempts)
		}
	})
}
