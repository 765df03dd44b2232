package view

import (
	"crypto/sha256"
	"encoding/binary"
)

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

// usesDigests reports whether a digest can replace the body of the query's result. A list has empty deltas instead.
func (q *query) usesDigests() bool { return q.summary && q.list == nil }

// digestOf returns the digest of a Response.Body. It is never 0.
func digestOf(body []byte) uint64 {
	sum := sha256.Sum256(body)
	return binary.BigEndian.Uint64(sum[:]) | 1
}

// omitKnownBody replaces the body of p, which encodes r, with its digest if the recipient holds the same body.
func (to *recipient) omitKnownBody(p *Response, r *Result) {
	if !to.indexUpdates || !r.query.usesDigests() {
		return
	}
	digest := r.digest.Load()
	if digest == 0 {
		digest = digestOf(p.Body)
		r.digest.Store(digest)
	}
	if digest == to.digest {
		p.Body = nil
		p.Digest = digest
	}
	to.digest = digest
}

// receiveBody sets the value of r from the body of p, or from the held result that has its digest. Any of those may be nil. It
// returns errBehind if none has the digest, because fetches have overtaken the stream.
func (r *Result) receiveBody(p *Response, held ...*Result) (err error) {
	if p.Digest == 0 {
		if r.query.usesDigests() {
			r.digest.Store(digestOf(p.Body))
		}
		r.value, err = r.query.decode(p.Body)
		return err
	}
	for _, old := range held {
		if old != nil && old.digest.Load() == p.Digest {
			r.value = old.value
			r.digest.Store(p.Digest)
			return nil
		}
	}
	return errBehind
}
