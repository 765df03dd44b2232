package timeline

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/raftstore"
)

const year = 365 * 24 * time.Hour

// A clockTest is a replica whose leader's clock the test sets, relative to start. Events expire after an hour.
type clockTest struct {
	*replica
	start time.Time
}

func newClockTest(t *testing.T, finalizedFor string) *clockTest {
	r := newReplica(t, 1<<20)
	r.apply(&raftstore.FinalizeUpgrade{Version: finalizedFor})
	return &clockTest{r, r.now}
}

// registerAt records one event for each time, for the nodes n0, n1 and so on.
func (c *clockTest) registerAt(times ...time.Duration) {
	for i, at := range times {
		c.now = c.start.Add(at)
		c.apply(&catalog.Register{Node: fmt.Sprint("n", i)})
	}
}

// expectTimes compares the times of events, oldest first.
func (c *clockTest) expectTimes(events []Event, want ...time.Duration) {
	c.t.Helper()
	var got []time.Duration
	for _, e := range slices.Backward(events) {
		at, err := time.Parse(time.RFC3339Nano, e.Time)
		if err != nil {
			c.t.Fatal(err)
		}
		got = append(got, at.Sub(c.start))
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("got %v, want %v", got, want)
	}
}

// pruneAt prunes twice, and checks that the second round has nothing to write.
func (c *clockTest) pruneAt(at time.Duration) {
	c.t.Helper()
	s := &Service{Log: c.replica, Settings: Settings{MaxAge: time.Hour}}
	c.now = c.start.Add(at)
	if err := s.prune(c.t.Context(), c.now); err != nil {
		c.t.Fatal(err)
	}
	before := c.index
	if err := s.prune(c.t.Context(), c.now); err != nil || c.index != before {
		c.t.Fatalf("pruning again wrote %d entries: %v", c.index-before, err)
	}
	c.checkConsistency()
}

func TestTimeFollowsACorrectedClock(t *testing.T) {
	for version, want := range map[string][]time.Duration{
		"0.3.0": {year, year, year, year}, // as the servers of 0.3.0 apply it
		"0.4.0": {year, time.Minute, time.Minute, 2 * time.Minute},
		"0.5.0": {year, time.Minute, time.Minute, 2 * time.Minute},
	} {
		c := newClockTest(t, version)
		c.registerAt(year, time.Minute, time.Minute-maxClockSkew, 2*time.Minute)
		c.expectTimes(c.events(Request{}), want...)
		if version == "0.3.0" && strings.Contains(string(c.snapshot()), "SteppedBack") {
			t.Error("the snapshot has a field that 0.3.0 would drop")
		}
	}
}

func TestSinceAndPagingAcrossClockErrors(t *testing.T) {
	c := newClockTest(t, "0.4.0")
	c.registerAt(time.Minute, 2*time.Minute, year, 3*time.Minute, 4*time.Minute, 5*time.Minute, -year, -year+time.Minute, 6*time.Minute)
	for limit := 1; limit <= 10; limit++ {
		var events []Event
		for q := (Request{Limit: limit}); ; {
			page := c.page(acl.AllowAll(), q)
			shared := slices.Clone(page.Events)
			recent := page.Since(c.start.Add(5 * time.Minute))
			if !slices.Equal(page.Events, shared) {
				t.Fatal("Since modified the shared page")
			}
			events, q.Cursor = append(events, recent.Events...), recent.Next
			if q.Cursor == 0 {
				break
			}
		}
		c.expectTimes(events, year, 5*time.Minute, 6*time.Minute)
	}
	if page := c.page(acl.AllowAll(), Request{Limit: 7}).Since(c.start.Add(5 * time.Minute)); page.Next != 0 {
		t.Errorf("paging continues although only older events are left: %+v", page)
	}
}

func TestEventFromTheFutureExpiresWithItsSuccessor(t *testing.T) {
	c := newClockTest(t, "0.4.0")
	c.registerAt(time.Minute, year, year, 10*time.Minute, 20*time.Minute)
	c.pruneAt(time.Hour + 5*time.Minute)
	c.expectTimes(c.events(Request{}), year, year, 10*time.Minute, 20*time.Minute)
	c.pruneAt(time.Hour + 15*time.Minute)
	c.expectTimes(c.events(Request{}), 20*time.Minute)
}

func TestCurrentStatusFromTheFutureDoesNotBlockPruning(t *testing.T) {
	c := newClockTest(t, "0.4.0")
	c.now = c.start.Add(year)
	c.apply(nodeCheck("a", "critical", ""))
	c.registerAt(time.Minute, 2*time.Minute)
	c.pruneAt(2 * time.Hour)
	c.expect(Request{}, "register a disk critical")
}

func TestClockThatWasBehindPrunesNoOtherEvents(t *testing.T) {
	c := newClockTest(t, "0.4.0")
	c.registerAt(time.Minute, 2*time.Minute, -year)
	c.apply(&catalog.Deregister{Node: "n0"})
	c.pruneAt(-year + time.Minute)
	c.expectTimes(c.events(Request{}), time.Minute, 2*time.Minute, -year, -year)
	c.pruneAt(3 * time.Minute) // the deregistration waits for the registration of its node
	c.expectTimes(c.events(Request{}), time.Minute, 2*time.Minute, -year)
	c.pruneAt(2 * time.Hour)
	c.expectTimes(c.events(Request{}))
}
