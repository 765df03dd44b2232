package clusterreg

import (
	"testing"
	"time"

	"lictor/catalog"
)

func TestHeartbeatsOfHolderAndDuplicate(t *testing.T) {
	const holder, duplicate = 0, 1
	balanced := [2]sender{{"lb", "shared"}, {"lb", "shared"}}
	direct, ownTokens := [2]sender{{"old", "shared"}, {"new", "shared"}}, [2]sender{{"lb", "a"}, {"lb", "b"}}
	type step struct {
		second, from int
		expired      bool
		want         verdict
	}
	identified := []step{{1, duplicate, false, refuse}, {40, holder, true, accept}, {41, duplicate, false, refuse}, {80, duplicate, true, holderGone}}
	for name, test := range map[string]struct {
		senders [2]sender
		steps   []step
	}{
		"by address":            {direct, identified},
		"by token":              {ownTokens, identified},
		"senders look alike":    {balanced, []step{{1, duplicate, false, accept}, {2, holder, false, accept}}},
		"leader was paused":     {balanced, []step{{100, holder, false, accept}}},
		"holder never returned": {balanced, []step{{40, duplicate, true, holderGone}}},
		"holder expires later":  {balanced, []step{{1, holder, false, accept}, {40, holder, true, accept}}},
		"dispute has timed out": {ownTokens, []step{{700, duplicate, true, accept}}},
	} {
		instance, start := &catalog.Instance{Address: "old"}, time.Unix(1e9, 0)
		var h heartbeatHistory
		h.registered(instance, test.senders[holder])
		h.refused(instance, "new", test.senders[duplicate], start)
		for _, s := range test.steps {
			b := beat{from: test.senders[s.from], at: start.Add(time.Duration(s.second) * time.Second), ttl: 30 * time.Second, expired: s.expired}
			if got := h.judge(b); got != s.want {
				t.Errorf("%s: %+v got the verdict %d", name, s, got)
			}
		}
	}
}
