package timeline

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// The errors of a history that is off.
var (
	errNotStarted = rpc.Errorf(rpc.Invalid, "health history has not started yet: try again, and see the leader's log if this persists")
	errDisabled   = rpc.Errorf(rpc.Invalid, "health history is disabled: set health_history.enabled to true on all servers")
)

// List serves ListQuery. An event needs the permissions of its check: node:read, and service:read if it has a service.
func List(tx *state.Tx, az acl.Authorizer, q *Request) (Page, uint64, error) {
	index := tx.Unwatched().Changed(records.Name(), settingsIndex)
	if err := cmp.Or(q.validate(), checkEnabled(tx)); err != nil {
		return Page{}, index, err
	}
	q.watch(tx)
	limit := cmp.Or(q.Limit, DefaultLimit)
	if q.Latest && q.Limit == 0 {
		limit = math.MaxInt - 1
	}
	var page Page
	var found []*record
	var sources []source
	for _, from := range q.sources(tx.Unwatched(), az) {
		if !readsAll(az) { // ACLs come before the other parameters, so that neither the flag nor an error depends on a hidden event
			page.Filtered = page.Filtered || from.hidesAny(az)
			from = from.where(func(r *record) bool { return r.readable(az) })
		}
		matching, err := q.take(tx.Work(), from, cmp.Or(q.Cursor, math.MaxUint64), limit+1)
		if err != nil {
			return Page{}, index, err
		}
		found, sources = append(found, matching...), append(sources, from)
	}
	slices.SortFunc(found, newestFirst)
	if len(found) > limit {
		latest, err := q.latestDated(tx.Work(), sources, found[limit], ReadStatus(tx.Unwatched()).SteppedBack)
		if err != nil {
			return Page{}, index, err
		}
		page.Next, page.NextTime = found[limit-1].Seq, latest.event().Time
		found = found[:limit]
	}
	page.Events = make([]Event, len(found))
	for i, r := range found {
		page.Events[i] = r.event()
	}
	return page, index, nil
}

func readsAll(az acl.Authorizer) bool {
	return az.Allow(acl.Node, "", acl.ReadAll) && az.Allow(acl.Service, "", acl.ReadAll)
}

func checkEnabled(tx *state.Tx) error {
	switch settings := ReadStatus(tx).Settings; {
	case settings.Enabled:
		return nil
	case settings != Settings{}:
		return errDisabled
	}
	return errNotStarted
}

func (q *Request) validate() error {
	if !slices.Contains([]string{"", catalog.Transition, catalog.Registration, catalog.Deregistration}, q.Type) {
		return rpc.Errorf(rpc.Invalid, "invalid type %q: use transition, register or deregister", q.Type)
	}
	if q.Limit < 0 || q.Limit > MaxLimit {
		return rpc.Errorf(rpc.Invalid, "invalid limit %d: use 1 to %d", q.Limit, MaxLimit)
	}
	if q.Failing && !q.Latest {
		return rpc.Errorf(rpc.Invalid, "failing requires latest")
	}
	if q.On != "" && (!q.Latest || q.Service == "") {
		return rpc.Errorf(rpc.Invalid, "on requires latest and service")
	}
	return nil
}

// watch watches the records that the request can select. That also covers its reads of the catalog, because each relevant change
// of the catalog records an event.
func (q *Request) watch(tx *state.Tx) {
	switch {
	case q.Service != "":
		records.First(tx, byGroup, foldKey(q.Service))
		records.First(tx, byGroup, foldKey(""))
	case q.Node != "":
		records.First(tx, bySeries, foldKey(q.Node))
	default:
		tx.Changed(records.Name())
	}
}

// latestDated returns the record with the latest time among next and the matching records before it. That is next, unless the
// leader's clock has gone back.
func (q *Request) latestDated(w *fairqueue.Work, sources []source, next *record, steppedBack uint64) (*record, error) {
	if steppedBack == 0 {
		return next, nil
	}
	latest := next
	for _, from := range sources {
		unordered, err := q.take(w, from, min(steppedBack, next.Seq), math.MaxInt)
		if err != nil {
			return nil, err
		}
		for _, r := range unordered {
			if r.Time > latest.Time {
				latest = r
			}
		}
	}
	return latest, nil
}

// take returns the first count records of a source that are below a cursor and match the request.
func (q *Request) take(w *fairqueue.Work, from source, cursor uint64, count int) ([]*record, error) {
	filter, err := catalog.NewFilter[Event](q.Filter)
	if err != nil {
		return nil, err
	}
	var found []*record
	for r := range from(cursor) {
		keep := q.matches(r)
		if keep && q.Filter != "" {
			if keep, err = filter.KeepFor(w, r.event()); err != nil {
				return nil, err
			}
		}
		if keep {
			if found = append(found, r); len(found) == count {
				break
			}
		}
	}
	return found, nil
}

func (q *Request) matches(r *record) bool {
	match := func(want, got string) bool { return want == "" || strings.EqualFold(want, got) }
	return match(q.Node, r.Node) && match(q.ServiceID, r.ServiceID) && match(q.CheckID, r.CheckID) && match(q.Type, r.Type)
}

// A source yields its records with a sequence number below a cursor, newest first.
type source func(cursor uint64) iter.Seq[*record]

// sources returns the records of the requested service, or else node. No record is in two sources.
func (q *Request) sources(tx *state.Tx, az acl.Authorizer) []source {
	switch {
	case q.Latest:
		var latest []*record
		for _, c := range q.checks(tx, az) {
			if q.Failing && c.Status != catalog.Critical && c.Status != catalog.Warning {
				continue
			}
			if r := latestOf(tx, c); r != nil {
				latest = append(latest, r)
			}
		}
		return []source{sorted(latest)}
	case q.Service != "":
		// Only hidesAny needs the records that the request does not match.
		skipEarly := readsAll(az)
		ofHost := func(r *record) bool {
			return r.CheckID != "" && (!skipEarly || q.matches(r)) && len(q.instancesOn(tx, az, r.Node)) > 0
		}
		var all []source
		for _, part := range []string{pastEvents, currentEvents} {
			all = append(all, indexed(tx, byGroup, foldKey(q.Service)+part), indexed(tx, byGroup, foldKey("")+part).where(ofHost))
		}
		return all
	case q.Node != "":
		return []source{sorted(slices.Collect(records.Prefix(tx, bySeries, foldKey(q.Node))))}
	}
	return []source{indexed(tx, bySeq, "")}
}

// revealsNode reports whether an instance may bring its node's checks into a result, which shows where the service runs.
func revealsNode(az acl.Authorizer, i *catalog.Instance) bool {
	return az.Allow(acl.Service, i.Service, acl.Read)
}

// instancesOn returns the instances of the requested service that reveal a node.
func (q *Request) instancesOn(tx *state.Tx, az acl.Authorizer, node string) (found []*catalog.Instance) {
	for i := range catalog.ServiceInstancesOn(tx, q.Service, node) {
		if revealsNode(az, i) {
			found = append(found, i)
		}
	}
	return found
}

// checks returns the existing checks of the requested service, or else node.
func (q *Request) checks(tx *state.Tx, az acl.Authorizer) []*catalog.Check {
	var all []*catalog.Check
	switch {
	case q.On != "":
		for _, node := range slices.Compact(slices.Sorted(slices.Values(catalog.List(strings.ToLower(string(q.On))).Items()))) {
			all = append(all, q.checksOn(tx, az, node)...)
		}
	case q.Service != "":
		entries, _ := catalog.ServiceEntries(tx, q.Service)
		seen := map[*catalog.Check]bool{} // instances on one node share its checks
		for _, e := range entries {
			for _, c := range e.Checks {
				if !seen[c] && (strings.EqualFold(c.ServiceName, q.Service) || c.ServiceName == "" && revealsNode(az, e.Service)) {
					seen[c], all = true, append(all, c)
				}
			}
		}
	case q.Node != "":
		all = slices.Collect(catalog.ChecksOn(tx, q.Node))
	case q.Failing:
		all, _ = catalog.FailingChecks(tx)
	default:
		for n := range catalog.AllNodes(tx) {
			all = slices.AppendSeq(all, catalog.ChecksOn(tx, n.Node))
		}
	}
	return all
}

// checksOn returns the checks of the requested service's instances on a node, with the node's checks. It returns only readable
// checks, because Page.Filtered would otherwise reveal whether the service runs on the node.
func (q *Request) checksOn(tx *state.Tx, az acl.Authorizer, node string) (found []*catalog.Check) {
	instances := q.instancesOn(tx, az, node)
	for _, i := range instances {
		found = slices.AppendSeq(found, catalog.ChecksOf(tx, i))
	}
	if len(instances) > 0 {
		found = slices.AppendSeq(found, catalog.ChecksOf(tx, &catalog.Instance{Node: node}))
	}
	return slices.DeleteFunc(found, func(c *catalog.Check) bool { return !c.Readable(az) })
}

// indexed returns the records with one key in an index.
func indexed(tx *state.Tx, index, key string) source {
	return func(cursor uint64) iter.Seq[*record] { return records.Backward(tx, index, key, sortable(cursor)) }
}

// sorted sorts records in place and returns them as a source.
func sorted(all []*record) source {
	slices.SortFunc(all, newestFirst)
	return func(cursor uint64) iter.Seq[*record] {
		start, _ := slices.BinarySearchFunc(all, &record{Seq: cursor - 1}, newestFirst)
		return slices.Values(all[start:])
	}
}

func newestFirst(a, b *record) int { return cmp.Compare(b.Seq, a.Seq) }

func (s source) where(keep func(*record) bool) source {
	return func(cursor uint64) iter.Seq[*record] {
		return func(yield func(*record) bool) {
			for r := range s(cursor) {
				if keep(r) && !yield(r) {
					return
				}
			}
		}
	}
}

func (s source) hidesAny(az acl.Authorizer) bool {
	for r := range s(math.MaxUint64) {
		if !r.readable(az) {
			return true
		}
	}
	return false
}

func (r *record) readable(az acl.Authorizer) bool {
	return (&catalog.Check{Node: r.Node, ServiceName: r.ServiceName}).Readable(az)
}

func (r *record) event() Event {
	return Event{Index: r.Index, Time: time.Unix(0, r.Time).UTC().Format(time.RFC3339Nano), Type: r.Type, Node: r.Node,
		ServiceID: r.ServiceID, ServiceName: r.ServiceName, CheckID: r.CheckID, CheckName: r.CheckName, From: r.From, To: r.To, Output: r.Output}
}
