package clusterreg

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"lictor/catalog"
)

// A disputeEvent is a heartbeat, or a registration of the duplicate.
type disputeEvent struct {
	second    float64
	duplicate bool
	registers bool
}

// every returns heartbeats from the second first up to the second last.
func every(interval, first, last float64, duplicate bool) (events []disputeEvent) {
	for at := first; at <= last; at += interval {
		events = append(events, disputeEvent{second: at, duplicate: duplicate})
	}
	return events
}

// The holder registers at second 0 with a TTL of 30 s.
func TestHeartbeatsOfHolderAndDuplicate(t *testing.T) {
	const ttl, never = 30 * time.Second, 0
	holder := func(interval, first, last float64) []disputeEvent { return every(interval, first, last, false) }
	duplicate := func(interval, first, last float64) []disputeEvent { return every(interval, first, last, true) }
	refusals := func(interval, first, last float64) []disputeEvent {
		events := every(interval, first, last, true)
		for i := range events {
			events[i].registers = true
		}
		return events
	}
	refusal := func(at float64) []disputeEvent { return refusals(1, at, at) }
	balanced := [2]sender{{"lb", "shared"}, {"lb", "shared"}}
	direct, ownTokens := [2]sender{{"old", "shared"}, {"new", "shared"}}, [2]sender{{"lb", "a"}, {"lb", "b"}}
	for _, test := range []struct {
		name    string
		senders [2]sender // of the holder and of the duplicate
		events  [][]disputeEvent
		gone    float64 // when the holder is found gone
	}{
		{"dead holder", balanced, [][]disputeEvent{holder(20, 0, 60), refusal(65), duplicate(20, 65, 900)}, 125},
		{"dead holder, slow start", balanced, [][]disputeEvent{holder(20, 0, 60), refusal(65), duplicate(20, 200, 900)}, 200},
		{"dead holder without heartbeats", balanced, [][]disputeEvent{refusal(20), duplicate(5, 20, 900)}, 35},
		{"holder dies later", balanced, [][]disputeEvent{holder(20, 0, 800), refusal(65), duplicate(20, 65, 1000)}, 865},
		{"dead holder, by address", direct, [][]disputeEvent{refusal(1), duplicate(10, 1, 900)}, 31},
		{"dead holder, by token", ownTokens, [][]disputeEvent{refusal(1), duplicate(10, 1, 900)}, 31},
		{"silent duplicate", balanced, [][]disputeEvent{holder(20, 0, 900), refusal(65)}, never},
		{"both alive", balanced, [][]disputeEvent{holder(20, 0, 900), refusal(65), duplicate(20, 65, 900)}, never},
		{"both alive, by address", direct, [][]disputeEvent{holder(20, 7, 900), refusal(1), duplicate(1, 1, 900)}, never},
		{"both alive, by token", ownTokens, [][]disputeEvent{holder(20, 7, 900), refusal(1), duplicate(1, 1, 900)}, never},
		{"faster duplicate", balanced, [][]disputeEvent{holder(20, 0, 900), refusal(5), duplicate(1, 5.5, 900)}, never},
		{"duplicate stops", balanced, [][]disputeEvent{holder(20, 0, 900), refusal(65), duplicate(20, 65, 300)}, never},
		{"both start at once", balanced, [][]disputeEvent{refusal(0.1), holder(5, 3, 900)}, never},
		{"lost heartbeat", balanced, [][]disputeEvent{holder(10, 0, 60), refusal(75), holder(10, 80, 900)}, never},
		{"late heartbeat", balanced, [][]disputeEvent{holder(10, 0, 60), refusal(65), holder(1, 74, 74), holder(10, 80, 900)}, never},
		{"holder shifts while the duplicate retries", balanced, [][]disputeEvent{holder(10, 0, 200), refusals(3, 65, 900), holder(10, 214, 900)}, never},
	} {
		t.Run(test.name, func(t *testing.T) {
			events := slices.Concat(test.events...)
			slices.SortStableFunc(events, func(a, b disputeEvent) int { return cmp.Compare(a.second, b.second) })
			instance, start := &catalog.Instance{Address: "old"}, time.Unix(1e9, 0)
			var h heartbeatHistory
			h.registered(instance, test.senders[0], start)
			accepted, gone := start, float64(never)
			for _, e := range events {
				at, from := start.Add(time.Duration(e.second*float64(time.Second))), test.senders[0]
				if e.duplicate {
					from = test.senders[1]
				}
				if e.registers {
					h.refused(instance, "new", from, at)
					continue
				}
				v := h.judge(beat{from: from, at: at, ttl: ttl, critical: at.Sub(accepted) > ttl})
				if v != accept && !e.duplicate {
					t.Fatalf("the holder's heartbeat at %v s got the verdict %d", e.second, v)
				}
				if v == accept {
					accepted = at
				}
				if v == holderGone {
					gone = e.second
					break
				}
			}
			if gone != test.gone {
				t.Errorf("the holder was found gone at %v s, want %v s", gone, test.gone)
			}
		})
	}
}
