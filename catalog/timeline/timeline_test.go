package timeline

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/test/kit/liveheap"
	"lictor/internal/test/kit/tier"
	"lictor/raftstore"
)

// A replica applies commands as a server does, at the time now.
type replica struct {
	*state.Local
	t     *testing.T
	index uint64
	now   time.Time // zero for entries without an origin
}

func newReplica(t *testing.T, maxBytes int64) *replica {
	log, err := state.NewLocal(1, slices.Concat(catalog.Tables(), Tables(), []state.AnyTable{raftstore.FinalizedReleases, raftstore.RequiredFeatures})...)
	if err != nil {
		t.Fatal(err)
	}
	r := &replica{Local: log, t: t, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	if maxBytes > 0 {
		r.apply(&Configure{Settings{true, time.Hour, maxBytes}, r.now.UnixNano()})
	}
	return r
}

func (r *replica) Apply(_ context.Context, cmd state.Command) (any, error) {
	r.index++
	tx := r.DB().Write(r.index)
	defer tx.Commit()
	if !r.now.IsZero() {
		tx.SetOrigin(state.Origin{Time: r.now.UnixNano()})
	}
	return state.Cascades{Cascade}.Apply(tx, cmd)
}

func (r *replica) apply(cmd state.Command) {
	r.t.Helper()
	if _, err := r.Apply(r.t.Context(), cmd); err != nil {
		r.t.Fatal(err)
	}
}

// registration returns the command for the instance SERVICE-N, with a check of the same ID.
func registration(node, id, status string) *catalog.Register {
	service, _, _ := strings.Cut(id, "-")
	return &catalog.Register{Node: node, Service: &catalog.Instance{ID: id, Service: service}, Checks: []*catalog.Check{{CheckID: id, ServiceID: id, Status: status}}}
}

func nodeCheck(node, status, output string) *catalog.Register {
	return &catalog.Register{Node: node, Checks: []*catalog.Check{{CheckID: "disk", Status: status, Output: output}}}
}

func (r *replica) flap(node, id string, times int) {
	for i := range times {
		r.apply(registration(node, id, []string{"critical", "passing"}[i%2]))
	}
}

func (r *replica) page(az acl.Authorizer, q Request) Page {
	r.t.Helper()
	page, _, err := List(r.DB().Read(), az, &q)
	if err != nil {
		r.t.Fatal(err)
	}
	return page
}

func (r *replica) events(q Request) []Event { return r.page(acl.AllowAll(), q).Events }

// expect compares the events, oldest first.
func (r *replica) expect(q Request, want ...string) {
	r.t.Helper()
	var got []string
	for _, e := range slices.Backward(r.events(q)) {
		got = append(got, strings.Join(strings.Fields(fmt.Sprintln(e.Type, e.Node, e.ServiceName, e.CheckID, e.From, e.To)), " "))
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("%+v:\n got %q\nwant %q", q, got, want)
	}
}

func (r *replica) snapshot() []byte {
	var b bytes.Buffer
	if _, err := r.DB().Snapshot().WriteTo(&b); err != nil {
		r.t.Fatal(err)
	}
	return b.Bytes()
}

func TestRecordsEveryKindOfChange(t *testing.T) {
	r := newReplica(t, 1<<20)
	const id = "aaaaaaaa-0000-4000-8000-000000000001"
	r.apply(&catalog.Register{Node: "a", ID: id})
	r.apply(&catalog.Register{Node: "a", ID: id, Address: "changed"})
	for _, cmd := range []*catalog.Register{registration("a", "web-1", ""), registration("a", "web-1", "passing"),
		nodeCheck("a", "warning", "1"), nodeCheck("a", "warning", "2")} {
		cmd.SkipNodeUpdate = true
		r.apply(cmd)
	}
	renamed := registration("a", "web-1", "passing")
	renamed.Service.Service, renamed.SkipNodeUpdate = "site", true
	r.apply(renamed)
	r.apply(&catalog.Register{Node: "b", ID: id})
	r.expect(Request{}, "register a", "register a web", "register a web web-1 critical", "transition a web web-1 critical passing", "register a disk warning",
		"deregister a web", "register a site", "deregister a web web-1 passing", "register a site web-1 passing",
		"deregister a site web-1 passing", "deregister a site", "deregister a disk warning", "deregister a", "register b")
	r.expect(Request{Latest: true})
}

func TestSelection(t *testing.T) {
	r := newReplica(t, 1<<20)
	for _, cmd := range []state.Command{registration("a", "web-1", "passing"), registration("a", "web-2", "passing"), registration("ab", "db-1", "passing"),
		nodeCheck("a", "passing", ""), nodeCheck("ab", "passing", ""), nodeCheck("a", "critical", ""), registration("a", "web-1", "warning")} {
		r.apply(cmd)
	}
	const diskFailed, webWarned = "transition a disk passing critical", "transition a web web-1 passing warning"
	r.expect(Request{Service: "WEB", Type: "transition"}, diskFailed, webWarned)
	r.expect(Request{Service: "db"}, "register ab db", "register ab db db-1 passing", "register ab disk passing")
	r.expect(Request{Service: "web", ServiceID: "web-2"}, "register a web", "register a web web-2 passing")
	r.expect(Request{Filter: `To == critical or To == warning`}, diskFailed, webWarned)
	r.expect(Request{Service: "web", Node: "ab"})
	r.expect(Request{Node: "A", CheckID: "disk"}, "register a disk passing", diskFailed)
	r.expect(Request{Service: "web", Latest: true}, "register a web web-2 passing", diskFailed, webWarned)
	r.expect(Request{Node: "ab", Latest: true}, "register ab db db-1 passing", "register ab disk passing")
	r.expect(Request{Latest: true, Failing: true}, diskFailed, webWarned)
	r.expect(Request{Service: "web", Latest: true, Failing: true}, diskFailed, webWarned)
	onBoth := Request{Service: "web", Latest: true, On: catalog.ListOf("a", "ab", "A", "none")}
	r.expect(onBoth, "register a web web-2 passing", diskFailed, webWarned)
	r.expect(Request{Service: "web", Latest: true, On: catalog.ListOf("ab")})
	for _, hidden := range []string{"web", "a"} {
		if page := r.page(hiding{acl.AllowAll(), hidden}, onBoth); len(page.Events) > 0 || page.Filtered {
			t.Errorf("a token that may not read %s learns where the service runs: %+v", hidden, page)
		}
	}
	for _, q := range []Request{{Failing: true}, {Latest: true, On: onBoth.On}} {
		if _, _, err := List(r.DB().Read(), acl.AllowAll(), &q); err == nil {
			t.Errorf("%+v was accepted", q)
		}
	}
}

func TestWatchesAreNarrow(t *testing.T) {
	for _, c := range []struct {
		q     Request
		cmd   state.Command
		fires bool
	}{
		{Request{Service: "web"}, registration("a", "web-1", "critical"), true},
		{Request{Service: "web", Latest: true}, nodeCheck("a", "critical", ""), true},
		{Request{Service: "web"}, registration("b", "db-1", "critical"), false},
		{Request{Service: "new"}, registration("a", "new-1", ""), true},
		{Request{Node: "a"}, registration("a", "web-1", "critical"), true},
		{Request{Node: "a"}, registration("b", "db-1", "critical"), false},
		{Request{Node: "a"}, &Configure{}, true},
		{Request{}, &catalog.Deregister{Node: "b"}, true},
		{Request{}, nodeCheck("a", "passing", "new output"), false},
	} {
		r := newReplica(t, 1<<20)
		r.apply(registration("a", "web-1", "passing"))
		r.apply(registration("b", "db-1", "passing"))
		r.apply(nodeCheck("a", "passing", ""))
		tx := r.DB().Read()
		_, before, _ := List(tx, acl.AllowAll(), &c.q)
		r.apply(c.cmd)
		_, after, _ := List(r.DB().Read(), acl.AllowAll(), &c.q)
		if tx.Watch().Fired() != c.fires || c.fires && after <= before {
			t.Errorf("%+v after %+v: fired %t, index from %d to %d", c.q, c.cmd, tx.Watch().Fired(), before, after)
		}
	}
}

// hiding denies access to one node or service.
type hiding struct {
	acl.Authorizer
	name string
}

func (h hiding) Allow(_ acl.Resource, name string, access acl.Access) bool {
	return name != h.name && access != acl.ReadAll
}

func TestPagingWithACLsAndWrites(t *testing.T) {
	r := newReplica(t, 1<<20)
	write := func(i int) {
		node := []string{"a", "b", "secret"}[i%3]
		r.apply(registration(node, fmt.Sprint([]string{"web-", "secret-"}[i%2], i), ""))
		r.apply(nodeCheck(node, []string{"passing", "warning"}[i%2], ""))
	}
	for i := range 12 {
		write(i)
	}
	az := hiding{name: "secret"}
	for _, q := range []Request{{}, {Service: "web"}, {Node: "a"}, {Node: "b", Latest: true, Type: "register"}} {
		q.Limit = MaxLimit
		want := slices.DeleteFunc(r.events(q), func(e Event) bool { return e.Node == "secret" || e.ServiceName == "secret" })
		var got []Event
		for q.Limit = 2; len(got) == 0 || q.Cursor != 0; {
			page := r.page(az, q)
			if len(page.Events) == 0 || !page.Filtered {
				t.Fatalf("%+v: %+v", q, page)
			}
			got, q.Cursor = append(got, page.Events...), page.Next
			write(int(r.index))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v:\n got %v\nwant %v", q, got, want)
		}
	}
	for _, latest := range []bool{false, true} {
		if page := r.page(az, Request{Service: "secret", Latest: latest}); len(page.Events) > 0 {
			t.Errorf("node checks reveal where a hidden service runs: %v", page.Events)
		}
	}
	if r.page(hiding{name: "other"}, Request{}).Filtered {
		t.Error("the result is marked as filtered although no event is hidden")
	}
}

func TestTimeNeverGoesBackBeforeFinalization(t *testing.T) {
	r := newReplica(t, 1<<20)
	start := r.now
	for i, now := range []time.Time{{}, start.Add(time.Minute), start.Add(-time.Hour), start.Add(2 * time.Minute)} {
		r.now = now
		r.apply(&catalog.Register{Node: fmt.Sprint("n", i)})
	}
	var got []string
	for _, e := range r.events(Request{}) {
		got = append(got, strings.TrimPrefix(e.Time, "2030-01-01T"))
	}
	if want := []string{"00:02:00Z", "00:01:00Z", "00:01:00Z", "00:00:00Z"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for limit, more := range map[int]bool{2: true, 3: false, 4: false} {
		if page := r.page(acl.AllowAll(), Request{Limit: limit}).Since(start.Add(time.Minute)); len(page.Events) != min(limit, 3) || (page.Next != 0) != more {
			t.Errorf("limit %d: %+v", limit, page)
		}
	}
}

func TestOutputIsShortenedBetweenCharacters(t *testing.T) {
	for padding := range 5 {
		got := shorten(strings.Repeat("x", padding) + strings.Repeat("😀", 100))
		if len(got) > maxOutput || len(got) < maxOutput-3 || !utf8.ValidString(got) {
			t.Errorf("padding %d: %d bytes: %q", padding, len(got), got)
		}
	}
}

func TestFlappingAndChurnSpareOtherEvents(t *testing.T) {
	r := newReplica(t, 128<<10)
	r.flap("a", "db-1", 30)
	for i := range 40 {
		r.flap("a", fmt.Sprint("web-", i), 1)
	}
	others := r.events(Request{Limit: MaxLimit})
	r.flap("a", "web-flapping", 1000)
	if all := r.events(Request{Limit: MaxLimit}); len(all) > 200 || !slices.Equal(all[len(all)-len(others):], others) {
		t.Errorf("%d events are left, and the flapping check evicted others", len(all))
	}
	db := r.events(Request{Service: "db"})
	for i := range 500 {
		r.flap("a", fmt.Sprint("job-", i), 1)
		r.apply(&catalog.Deregister{Node: "a", ServiceID: fmt.Sprint("job-", i)})
	}
	if !slices.Equal(r.events(Request{Service: "db"}), db) {
		t.Error("short-lived instances evicted the events of another service")
	}
}

func TestPruningSparesTheCurrentStatus(t *testing.T) {
	r := newReplica(t, 4<<20)
	s := &Service{Log: r, Settings: Settings{MaxAge: time.Hour}}
	prune := func(after time.Duration, entries uint64) {
		t.Helper()
		before := r.index
		r.now = r.now.Add(after)
		if err := s.prune(t.Context(), r.now); err != nil || r.index-before != entries {
			t.Fatalf("pruning wrote %d entries, want %d: %v", r.index-before, entries, err)
		}
	}
	r.flap("a", "web-1", pruneBatch+1)
	prune(time.Hour, 0)
	prune(time.Second, 2)
	r.expect(Request{}, "transition a web web-1 passing critical")
	prune(24*time.Hour, 0)
	r.apply(registration("a", "web-1", "warning"))
	prune(time.Second, 1)
	r.expect(Request{}, "transition a web web-1 critical warning")
	r.apply(&catalog.Deregister{Node: "a"})
	prune(2*time.Hour, 1)
	if status := ReadStatus(r.DB().Read()); status.Events != 0 || status.Bytes != 0 {
		t.Errorf("%+v", status)
	}
}

func TestOffUntilStartedAndWhenDisabled(t *testing.T) {
	r := newReplica(t, 0)
	s := &Service{Log: r, Settings: Settings{true, time.Hour, 1 << 20}}
	sync := func(entries uint64) {
		t.Helper()
		before := r.index
		if err := s.Sync(t.Context()); err != nil || r.index-before != entries {
			t.Fatalf("Sync wrote %d entries, want %d: %v", r.index-before, entries, err)
		}
	}
	expectOff := func(reason string) {
		t.Helper()
		if _, _, err := List(r.DB().Read(), acl.AllowAll(), &Request{}); err == nil || !strings.Contains(err.Error(), reason) {
			t.Fatalf("got %v, want %q", err, reason)
		}
	}
	r.flap("a", "web-1", 1)
	expectOff("not started")
	sync(1)
	sync(0)
	r.expect(Request{Latest: true})
	r.flap("a", "web-1", 2)
	r.expect(Request{Latest: true}, "transition a web web-1 critical passing")
	s.Settings.Enabled = false
	sync(0)
	if err := s.lower(t.Context(), func(context.Context) ([]Settings, bool) { return []Settings{s.Settings}, true }); err != nil {
		t.Fatal(err)
	}
	expectOff("health_history.enabled")
	r.flap("a", "web-1", 2)
	s.Settings.Enabled = true
	sync(1)
	r.expect(Request{})
}

// One replica applies random commands, and the other is also restored from its own snapshots.
func TestRandomHistoryIsConsistent(t *testing.T) {
	a, b := newReplica(t, 64<<10), newReplica(t, 64<<10)
	rng := rand.New(rand.NewPCG(3, 8))
	for i := range 3000 {
		node, id := fmt.Sprint("n", rng.IntN(3)), fmt.Sprint("s", rng.IntN(3), "-", rng.IntN(2))
		status := []string{"passing", "warning", "critical"}[rng.IntN(3)]
		a.now = a.now.Add(time.Second)
		b.now = a.now
		choices := []state.Command{registration(node, id, status), registration("n0", "s0-0", status), nodeCheck(node, status, ""),
			&catalog.Deregister{Node: node, ServiceID: id}}
		if i%50 == 0 {
			choices = []state.Command{&catalog.Deregister{Node: node}, &Prune{Before: a.now.UnixNano() - 60e9, From: uint64(rng.IntN(i + 1)), Limit: 30},
				&Configure{Settings: Settings{true, time.Hour, 8 << 10 << rng.IntN(5)}}}
			if err := b.DB().Restore(bytes.NewReader(b.snapshot())); err != nil {
				t.Fatal(err)
			}
		}
		cmd := choices[rng.IntN(len(choices))]
		if i == 1001 {
			cmd = &raftstore.FinalizeUpgrade{Version: "0.4.0"}
		}
		a.apply(cmd)
		b.apply(cmd)
		if i%10 == 0 {
			a.checkConsistency()
		}
	}
	if !bytes.Equal(a.snapshot(), b.snapshot()) {
		t.Error("the replicas differ")
	}
}

func (r *replica) checkConsistency() {
	r.checkMarks()
	tx := r.DB().Read()
	var size, count int64
	last := map[string]*record{}
	for e := range records.All(tx) {
		if previous := last[e.series()]; previous != nil && (previous.To != e.From || previous.Ordinal+1 != e.Ordinal) {
			r.t.Fatalf("%+v follows %+v", e, previous)
		}
		last[e.series()], size, count = e, size+e.size(), count+1
	}
	for _, e := range last {
		if c := catalog.FindCheck(tx, e.Node, e.CheckID); c == nil && e.To != "" || c != nil && c.Status != e.To {
			r.t.Fatalf("the newest event is %+v, but the check is %+v", e, c)
		}
	}
	for g := range groups.All(tx) {
		size += g.size()
	}
	if status := ReadStatus(tx); status.Bytes != size || status.Events != count || size > status.Settings.MaxBytes {
		r.t.Fatalf("%+v, but %d events take %d bytes", status, count, size)
	}
}

func TestHeapStaysNearMaxBytes(t *testing.T) {
	tier.Slow(t)
	const maxBytes = 2 << 20
	r := newReplica(t, maxBytes)
	for i := range 3000 {
		cmd := registration(fmt.Sprint("worker-", i/10), fmt.Sprintf("service%d-%08x", i%50, uint32(i)*2654435761), "passing")
		cmd.Checks[0].Output = strings.Repeat("x", 100)
		r.apply(cmd)
	}
	// After a restore, events share no strings with the catalog.
	if err := r.DB().Restore(bytes.NewReader(r.snapshot())); err != nil {
		t.Fatal(err)
	}
	events, full := ReadStatus(r.DB().Read()).Events, liveheap.Bytes()
	r.apply(&Configure{})
	used := full - liveheap.Bytes()
	runtime.KeepAlive(r)
	t.Logf("%d events take %d bytes of heap, with a limit of %d", events, used, maxBytes)
	if used < maxBytes/2 || used > maxBytes*11/10 {
		t.Fail()
	}
}
