package view

// Revised is implemented by the result of a summary: a query whose index follows the rows that it summarizes, even if its content
// stays the same. A list is a summary if its rows implement rowset.Revised.
type Revised interface {
	// Revision changes with the summarized rows that the token may read. It is not encoded.
	Revision() uint64
}

// revision returns the revision of a local result, which is 0 unless it is a summary.
func (r *Result) revision() uint64 {
	switch {
	case !r.query.summary:
		return 0
	case r.list != nil:
		return r.list.rows().Revision()
	}
	return r.value.(Revised).Revision()
}

// revisedSince reports whether a server has raised the index of a summary since old. Two servers can have different indexes for one
// result, so an index that callers have already passed counts only if it is later than the state that old came from.
func (r *Result) revisedSince(old *Result) bool {
	index := r.remote.serverIndex
	return r.query.summary && (index > old.index || index > max(old.remote.serverIndex, old.applied.Load()))
}

// A contentFilter serves a consumer that follows the content of a result, and not its index.
type contentFilter struct{ last *Result }

// repeats reports whether r is a summary with the same content as in the previous call.
func (f *contentFilter) repeats(r *Result) bool {
	if !r.query.summary {
		return false
	}
	previous := f.last
	f.last = r
	return previous != nil && r.same(previous)
}
