package simulation

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/catalog/timeline"
	"lictor/internal/test/integration/testcluster"
)

// The invariants must reject wrong histories and accept the anomalies that are allowed.
func TestInvariants(t *testing.T) {
	put := func(value string, o outcome) event { return event{action: write, key: "k", value: value, outcome: o} }
	get := func(mode, value string, index uint64) event {
		return event{action: read, key: "k", mode: mode, value: value, index: index, outcome: succeeded}
	}
	onToken := func(e event) event { e.key = "token/t"; return e }
	one, two := put("1", succeeded), put("2", succeeded)
	saved, restored := event{action: save, outcome: succeeded}, event{action: restore, outcome: succeeded}
	transitions := func(first, second string) []event {
		const at = "2030-01-01T00:00:00Z"
		return []event{{action: lookup, health: []timeline.Event{{Time: at, CheckID: "c", From: second}, {Time: at, CheckID: "c", To: first}}}}
	}
	for name, tc := range map[string]struct {
		check  func([]event) error
		events []event
		valid  bool
	}{
		"old default read":        {linearizable, []event{one, two, get("", "1", 1)}, false},
		"old stale read":          {linearizable, []event{one, two, get("stale", "1", 1)}, true},
		"late unknown write":      {linearizable, []event{put("1", unknown), two, get("", "2", 1), get("", "1", 2)}, true},
		"write applied twice":     {linearizable, []event{put("1", unknown), get("stale", "1", 1), two, get("", "1", 3)}, false},
		"restored value":          {linearizable, []event{one, saved, two, restored, get("", "1", 1)}, true},
		"ignored restore":         {linearizable, []event{one, saved, two, restored, get("", "2", 2)}, false},
		"two lock holders":        {linearizable, []event{one, {action: swap, key: "k", value: "2", outcome: succeeded}}, false},
		"rejected value":          {onlyWrittenValues, []event{put("1", rejected), get("stale", "1", 1)}, false},
		"reused index":            {oneValuePerIndex, []event{get("stale", "1", 1), get("stale", "2", 1)}, false},
		"rewind":                  {noRewind, []event{one, two, get("stale", "2", 2), get("stale", "1", 1)}, false},
		"rewind by a restore":     {noRewind, []event{one, saved, two, get("stale", "2", 2), restored, get("stale", "1", 1)}, true},
		"rewind after a restore":  {noRewind, []event{one, saved, restored, two, get("stale", "2", 2), get("stale", "1", 1)}, false},
		"token not yet known":     {revokedStaysRevoked, []event{onToken(get("stale", denied, 0)), onToken(get("stale", granted, 0))}, true},
		"token accepted again":    {revokedStaysRevoked, []event{onToken(get("", granted, 0)), onToken(get("", denied, 0)), onToken(get("stale", granted, 0))}, false},
		"chained health events":   {healthEventsChain, transitions("passing", "passing"), true},
		"lost health event":       {healthEventsChain, transitions("passing", "critical"), false},
		"service without a match": {neverEmpty, []event{{action: lookup, value: "0"}}, false},
	} {
		p, events := &process{node: &node{Node: &testcluster.Node{Name: "c1"}}}, slices.Clone(tc.events)
		for i := range events {
			events[i].process, events[i].call, events[i].done = p, int64(2*i+1), int64(2*i+2)
		}
		if err := tc.check(events); (err == nil) != tc.valid {
			t.Errorf("%s: got %v, want valid = %t", name, err, tc.valid)
		}
	}
}

// An expectation must bind exactly when its bound has passed under the conditions of the guarantees.
func TestExpectationBinds(t *testing.T) {
	owner, observer := &node{Node: &testcluster.Node{Name: "owner"}}, &node{Node: &testcluster.Node{Name: "observer"}}
	now := time.Now()
	ago := func(seconds int) time.Time { return now.Add(-time.Duration(seconds) * time.Second) }
	for name, tc := range map[string]struct {
		e       expectation
		open    string
		ended   map[string]time.Time
		elected time.Time
		want    bool
	}{
		"within the bound":             {e: expectation{since: ago(29)}},
		"after the bound":              {e: expectation{since: ago(31)}, want: true},
		"another agent is down":        {e: expectation{since: ago(31)}, open: "other", want: true},
		"the observer is down":         {e: expectation{since: ago(31)}, open: "observer"},
		"the owner is down":            {e: expectation{since: ago(31), owner: owner}, open: "owner"},
		"no quorum":                    {e: expectation{since: ago(31)}, open: primary},
		"quorum has just returned":     {e: expectation{since: ago(99)}, ended: map[string]time.Time{primary: ago(29)}},
		"quorum returned long ago":     {e: expectation{since: ago(99)}, ended: map[string]time.Time{primary: ago(31)}, want: true},
		"a session does not return":    {e: expectation{since: ago(99), irreversible: true}, ended: map[string]time.Time{primary: ago(31)}},
		"an election is in the bound":  {e: expectation{since: ago(31)}, elected: ago(1), want: true},
		"an election restarts a timer": {e: expectation{since: ago(99), timer: 10 * time.Second}, elected: ago(39)},
		"the timer has run again":      {e: expectation{since: ago(99), timer: 10 * time.Second}, elected: ago(41), want: true},
	} {
		tc.e.bound = 30 * time.Second
		o := &outages{open: map[string]bool{tc.open: true}, ended: tc.ended, elected: tc.elected}
		if got := o.binds(&tc.e, observer, now); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

func TestJudgeRollback(t *testing.T) {
	row := func(value, session, ttl string) map[string]kvRow {
		return map[string]kvRow{"k": {Key: "k", Value: []byte(value), Session: session, TTL: ttl}}
	}
	right, wrong, locked := row("1", "", ""), row("2", "", ""), row("2", "s", "")
	for name, tc := range map[string]struct {
		target, before, after map[string]kvRow
		code                  int
		output                string
		valid                 bool
	}{
		"exact":                  {right, wrong, right, 0, "", true},
		"silently incomplete":    {right, wrong, wrong, 0, "", false},
		"named with exit code 2": {right, wrong, wrong, 2, "  k\n", true},
		"named with exit code 0": {right, wrong, wrong, 0, "  k\n", false},
		"a named lock":           {right, locked, locked, 0, "  k\n", true},
		"a changed lock":         {right, locked, row("1", "s", ""), 0, "", false},
		"a lost TTL":             {row("1", "", "1h"), nil, right, 0, "", false},
		"new damage":             {right, right, nil, 2, "further keys may differ", false},
	} {
		if fault := judgeRollback(tc.target, tc.before, tc.after, tc.code, tc.output); (fault == "") != tc.valid {
			t.Errorf("%s: got %q, want valid = %t", name, fault, tc.valid)
		}
	}
}

func TestManualNamesEveryInvariant(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/guarantees.md")
	if err != nil {
		t.Fatal(err)
	}
	names := []string{idleInvariant}
	for _, g := range guarantees {
		names = append(names, string(g))
	}
	for _, invariant := range invariants {
		names = append(names, invariant.name)
	}
	for _, name := range names {
		if !strings.Contains(string(page), "*"+name+"*") {
			t.Errorf("guarantees.md does not name the invariant %q", name)
		}
	}
}

func TestFixedSeedsCoverFeaturesAndFaults(t *testing.T) {
	covered := map[string]bool{}
	for i := range uint64(groupSize) {
		p := newPlan(firstFixedSeed+i, false)
		for _, f := range p.features {
			covered[f.name] = true
		}
		for row, f := range p.faults {
			covered[f.name] = !f.partial || row == p.firstPartialFault()
		}
	}
	for _, f := range features {
		if !covered[f.name] {
			t.Errorf("feature %q is in no fixed seed", f.name)
		}
	}
	for _, f := range faults {
		if !covered[f.name] {
			t.Errorf("no fixed seed injects the fault %q, in a long round if it is partial: choose another firstFixedSeed", f.name)
		}
	}
}
