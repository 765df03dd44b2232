package simulation

import (
	"slices"
	"testing"

	"lictor/catalog/timeline"
	"lictor/internal/test/testcluster"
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
