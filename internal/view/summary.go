package view

// Revised is implemented by the result of a summary: a query whose index follows the rows that it summarizes, even if its content
// stays the same. A list is a summary if its rows implement rowset.Revised.
type Revised interface {
	// Revision changes with the summarized rows that the token may read. It is not encoded.
	Revision() uint64
}

// mayBeSummary reports whether a result for these arguments can be a summary.
func (q *query) mayBeSummary(args any) bool {
	return q.summary || (q.list != nil && q.list.wakesWhileEmpty(args))
}

// isSummary reports whether the query is a summary, or the result is an empty list that counts as one (list.Query.WakesWhileEmpty).
// A list whose rows are all hidden by ACLs is not empty.
func (r *Result) isSummary() bool {
	switch {
	case r.query.summary:
		return true
	case r.query.list == nil || r.Len() > 0 || r.Filtered():
		return false
	case r.remote != nil:
		return r.remote.entry.request.IndexUpdates
	}
	return r.query.mayBeSummary(r.list.shared.key.args)
}

// revision returns the revision of a local result, which is 0 unless it is a summary.
func (r *Result) revision() uint64 {
	switch {
	case !r.isSummary():
		return 0
	case !r.query.summary: // an empty list has no rows to take it from
		return r.index
	case r.list != nil:
		return r.list.rows().Revision()
	}
	return r.value.(Revised).Revision()
}

// revisedSince reports whether a server has raised the index of a summary since old. Two servers can have different indexes for one
// result, so an index that callers have already passed counts only if it is later than the state that old came from.
func (r *Result) revisedSince(old *Result) bool {
	index := r.remote.serverIndex
	return r.isSummary() && (index > old.index || index > max(old.remote.serverIndex, old.applied.Load()))
}

// A contentFilter serves a consumer that follows the content of a result, and not its index.
type contentFilter struct{ last *Result }

// repeats reports whether r is a summary with the same content as in the previous call.
func (f *contentFilter) repeats(r *Result) bool {
	if !r.isSummary() {
		f.last = nil
		return false
	}
	previous := f.last
	f.last = r
	return previous != nil && r.same(previous)
}
