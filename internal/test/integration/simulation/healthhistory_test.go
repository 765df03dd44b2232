package simulation

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"lictor/catalog/timeline"
)

// readHealthHistory reads the newest events of a datacenter, of its service "web" or of one of its nodes.
func (c *client) readHealthHistory(p *process, dc string) bool {
	query := "/v1/health/history?limit=50&" + pick(c.rng, []string{"", "service=web", "node=" + dc + "-c1"})
	e := c.history.begin(p, event{action: lookup, dc: dc, key: "health history", query: query, mode: pick(c.rng, readModes)})
	if !p.request("GET", query+"&dc="+dc+"&"+e.mode, "").decode(&e.health) {
		return false
	}
	e.value = fmt.Sprint(len(e.health), " events")
	c.history.end(e, succeeded)
	return true
}

// disableHistoryOnOneServer restarts a follower without the health history, which has started by then. Faults may elect it.
func (s *simulation) disableHistoryOnOneServer() {
	n := pick(s.rng, slices.DeleteFunc(s.servers(primary), func(n *node) bool { return n == s.leader(primary) }))
	n.stop(n.Shutdown)
	n.deviation = ` health_history { enabled = false } `
	n.Settings += n.deviation
	n.start()
	s.recover()
}

// runJob registers and deregisters a service with a name of its own, which leaves events in the health history.
func (c *client) runJob(p *process, dc string) bool {
	job := "job-" + c.unique()
	return p.request("PUT", "/v1/catalog/register?dc="+dc, fmt.Sprintf(`{"Node": "jobs", "Address": "192.0.2.9", "Service": {"Service": %q},
		"Check": {"CheckID": %[1]q, "ServiceID": %[1]q, "Status": "passing"}}`, job)).ok() &&
		p.request("PUT", "/v1/catalog/deregister?dc="+dc, fmt.Sprintf(`{"Node": "jobs", "ServiceID": %q}`, job)).ok()
}

func healthEventsChain(events []event) error {
	for _, e := range events {
		if err := checkChain(e.health); err != nil {
			return violation(events, e, "%v in", err)
		}
	}
	return nil
}

// checkChain requires that time and index never go back, and that each event of a check starts at the status at which the
// previous one ended.
func checkChain(newestFirst []timeline.Event) error {
	status := map[[2]string]string{}
	var lastTime time.Time
	var lastIndex uint64
	for _, e := range slices.Backward(newestFirst) {
		at, err := time.Parse(time.RFC3339, e.Time)
		if err != nil || at.Before(lastTime) || e.Index < lastIndex {
			return fmt.Errorf("%+v is out of order", e)
		}
		lastTime, lastIndex = at, e.Index
		if e.CheckID == "" {
			continue
		}
		check := [2]string{e.Node, e.CheckID}
		if previous, known := status[check]; known && previous != e.From || e.From == e.To {
			return fmt.Errorf("%+v follows the status %q", e, previous)
		}
		status[check] = e.To
	}
	return nil
}

// healthHistoryMatchesCatalog requires that every check has an event with its status, and that no other check seems to exist.
func (s *simulation) healthHistoryMatchesCatalog() error {
	for _, dc := range s.datacenters() {
		n := s.servers(dc)[0]
		var checks []struct{ Node, CheckID, Status string }
		if !n.request("GET", "/v1/health/state/any", "").decode(&checks) {
			return fmt.Errorf("a read at %s fails", n.Name)
		}
		want := map[[2]string]string{}
		for _, c := range checks {
			want[[2]string{c.Node, c.CheckID}] = c.Status
		}
		for _, query := range []string{"latest", "limit=1000"} {
			var events []timeline.Event
			if r := n.request("GET", "/v1/health/history?"+query, ""); !r.decode(&events) {
				return fmt.Errorf("%s at %s: %d %s", query, n.Name, r.status, r.body)
			}
			got := map[[2]string]string{}
			for _, e := range slices.Backward(events) {
				got[[2]string{e.Node, e.CheckID}] = e.To
			}
			maps.DeleteFunc(got, func(_ [2]string, status string) bool { return status == "" })
			if err := checkChain(events); err != nil || !maps.Equal(got, want) {
				return fmt.Errorf("%s at %s has %v, the catalog has %v (chain: %w)", query, n.Name, got, want, err)
			}
		}
	}
	return nil
}
