package top

import (
	"cmp"
	"maps"
	"slices"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/telemetry"
)

// The values of Backlog.Kind, and of the gauges' label.
const (
	kindRequest = "request"
	kindWatch   = "watch"
	kindAgent   = "agent"
	kindWrite   = "write"
)

// Queues are the fair queues of one agent. They are read on demand, so reporting costs a request nothing.
type Queues struct {
	Work   func() []fairqueue.Backlog
	Writes func() []fairqueue.Backlog // nil on a client agent
}

// byKind returns an entry for each kind that the agent has, even if nothing waits.
func (q Queues) byKind() map[string][]fairqueue.Backlog {
	all := map[string][]fairqueue.Backlog{kindRequest: nil, kindWatch: nil, kindAgent: nil}
	for _, b := range q.Work() {
		kind := kindOf(b.Lane)
		all[kind] = append(all[kind], b)
	}
	if q.Writes != nil {
		all[kindWrite] = q.Writes()
	}
	return all
}

func kindOf(lane fairqueue.Lane) string {
	switch lane {
	case fairqueue.Requests:
		return kindRequest
	case fairqueue.Watches:
		return kindWatch
	default:
		return kindAgent
	}
}

// Gauges emits how much work waits, and for how long. Callers are not labels, because their number has no limit.
func (q Queues) Gauges(emit telemetry.Emit) {
	for kind, backlogs := range q.byKind() {
		var sum Backlog
		for _, b := range backlogs {
			sum.add(b)
		}
		label := telemetry.Label{Name: "kind", Value: kind}
		emit("queue.waiting", float64(sum.Requests), label)
		emit("queue.longest_wait", float64(sum.LongestWaitMs), label)
	}
}

func (b *Backlog) add(other fairqueue.Backlog) {
	b.Requests += other.Requests
	b.LongestWaitMs = max(b.LongestWaitMs, other.Longest.Milliseconds())
}

// visibleBacklogs returns this server's backlogs and the sum of their requests. Callers that az cannot tell apart share a row.
func (s *Service) visibleBacklogs(az acl.Authorizer) (rows []Backlog, total int) {
	byCaller := map[Backlog]Backlog{}
	for kind, backlogs := range s.Queues.byKind() {
		for _, b := range backlogs {
			caller := Backlog{Server: s.Meter.node, Kind: kind}
			caller.Token, caller.Description, caller.Source = s.describeCaller(az, b.Caller)
			row := cmp.Or(byCaller[caller], caller)
			row.add(b)
			byCaller[caller] = row
			total += b.Requests
		}
	}
	return slices.Collect(maps.Values(byCaller)), total
}

// describeCaller replaces the caller's secret with the name that az may see.
func (s *Service) describeCaller(az acl.Authorizer, c fairqueue.Caller) (token, description, source string) {
	if c.Token == "" && c.Source == "" {
		return Internal, "", ""
	}
	names, descriptions := s.Meter.namesOf(&Request{Token: c.Token, Source: c.Source}, s.Meter.slotNumber())
	if !mayRead(az, tokens, names[tokens]) {
		return Hidden, "", names[sources]
	}
	return names[tokens], descriptions[tokens], names[sources]
}

// largestBacklogs sorts rows, and returns up to limit of them. The result is not nil.
func largestBacklogs(rows []Backlog, limit int) []Backlog {
	slices.SortFunc(rows, func(a, b Backlog) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(b.LongestWaitMs, a.LongestWaitMs))
	})
	return append([]Backlog{}, rows[:min(limit, len(rows))]...)
}
