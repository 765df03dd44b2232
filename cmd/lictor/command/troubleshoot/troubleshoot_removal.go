package troubleshoot

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/catalog/timeline"
)

// lastRemoval describes the latest removal of one of the service's instances, or returns false if the health history has none.
func (d *diagnosis) lastRemoval(ctx context.Context, name string) (finding, bool) {
	var events []timeline.Event // newest first
	if d.client.Get(ctx, "/v1/health/history", url.Values{"service": {name}}, &events) != nil {
		return finding{}, false // Consul has no health history
	}
	i := slices.IndexFunc(events, func(e timeline.Event) bool {
		return e.Type == catalog.Deregistration && e.CheckID == "" && strings.EqualFold(e.ServiceName, name)
	})
	if i < 0 {
		return finding{}, false
	}
	removal := events[i]
	when := removal.Time
	if t, err := time.Parse(time.RFC3339Nano, when); err == nil {
		when = t.Local().Format(timeLayout)
	}
	f := finding{problem: fmt.Sprintf("its last instance, %s on node %s, was deregistered at %s", removal.ServiceID, removal.Node, when)}
	if check, ok := lastCriticalCheck(events[i+1:], removal); ok {
		f.problem += fmt.Sprintf(", while its check %s was critical: %s", check.CheckID, firstLine(check.Output))
		f.fix = "deregister_critical_service_after removes such an instance, and it does not come back when it recovers.\n"
	}
	return f, true
}

// lastCriticalCheck returns the event that left a check of a removed instance critical. The events precede the removal, newest first.
func lastCriticalCheck(events []timeline.Event, removal timeline.Event) (timeline.Event, bool) {
	seen := map[string]bool{}
	for _, e := range events {
		switch {
		case e.Node != removal.Node || e.ServiceID != removal.ServiceID || seen[e.CheckID]:
		case e.CheckID == "": // the instance's registration
			return timeline.Event{}, false
		case e.To == catalog.Critical:
			return e, true
		case e.Type != catalog.Deregistration: // checks are removed just before their instance
			seen[e.CheckID] = true
		}
	}
	return timeline.Event{}, false
}
