package view

import (
	"bytes"
	"context"
	"sync"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/view/rowset"
)

// A Format says how Send encodes a result as JSON.
type Format struct {
	Gzip   bool // compress it if that is worthwhile
	Pretty bool
	// Uncached encodes a small result for this response alone, without compression, until it has been read hotReads times.
	Uncached bool
}

// hotReads is about how many times KV entries can be encoded for the cost of compressing them once.
const hotReads = 16

var uncachedBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// Send passes the result's JSON to write, that of a large list in several parts. A large result waits for memory and for the caller's
// turn. It counts once while any request sends it.
func (r *Result) Send(ctx context.Context, caller fairqueue.Caller, f Format, write func(rowset.Part) error) error {
	size := r.encodedSize()
	if f.Pretty {
		size *= 2
	} else if f.Uncached && size <= fairqueue.FreeCost*3/4 && !r.isHot(f) { // base64 adds a third
		return r.sendUncached(write)
	}
	if size <= fairqueue.FreeCost {
		return r.write(f, write)
	}
	queue := r.views.Queue
	grant, err := queue.Memory.Send(ctx, caller, size, r.sharingKey(f))
	if err != nil {
		return err
	}
	defer grant.Release()
	var whole rowset.Part
	err = queue.Compute(ctx, caller, r.unpreparedSize(f), func(w *fairqueue.Work) (err error) {
		whole, err = r.prepare(w, f)
		return err
	})
	if err != nil {
		return err
	}
	if !r.inParts(f) {
		grant.Settle(r.encodedSize() + cap(whole.Data))
		return write(whole)
	}
	grant.Settle(r.list.set.Memory().Total + r.list.set.Footprint() + rowset.WriterSize)
	return queue.Compute(ctx, caller, size-rowset.PreparedSize, func(w *fairqueue.Work) error {
		return r.write(f, func(p rowset.Part) error { return w.Unseated(func() error { return write(p) }) })
	})
}

// isHot counts a read, and reports whether it should use the cached encoding.
func (r *Result) isHot(f Format) bool {
	return r.unpreparedSize(f) == 0 || r.bodies.uncached.Add(1) > hotReads
}

func (r *Result) sendUncached(write func(rowset.Part) error) error {
	b := uncachedBuffers.Get().(*bytes.Buffer)
	defer uncachedBuffers.Put(b)
	b.Reset()
	if err := r.encodeUncached(b); err != nil {
		return err
	}
	return write(rowset.Part{Data: b.Bytes(), Last: true})
}

// inParts reports whether a response is joined from the encodings of the result's chunks.
func (r *Result) inParts(f Format) bool { return r.inChunks() && !f.Pretty }

// sharingKey identifies the memory that a response holds. Tokens that may read all rows of a list have the same set.
func (r *Result) sharingKey(f Format) any {
	if r.inParts(f) {
		return r.list.set
	}
	return [2]any{r.content, Format{Gzip: f.Gzip, Pretty: f.Pretty}}
}

// unpreparedSize estimates the bytes that prepare has to encode.
func (r *Result) unpreparedSize(f Format) int {
	switch {
	case r.inParts(f):
		return r.list.set.UnpreparedSize(f.Gzip)
	case !f.Pretty && r.bodies.of(f.Gzip).made.Load():
		return 0
	}
	return r.encodedSize()
}

// prepare caches the encodings that a response needs. It returns the body, unless that is sent in parts.
func (r *Result) prepare(w *fairqueue.Work, f Format) (rowset.Part, error) {
	switch {
	case f.Pretty:
		return r.prettyBody(w, f.Gzip)
	case r.inChunks():
		defer r.recount()
		return rowset.Part{}, r.list.set.PrepareJSON(w, f.Gzip)
	}
	return r.body(f.Gzip)
}

func (r *Result) write(f Format, write func(rowset.Part) error) error {
	if r.inParts(f) {
		defer r.recount()
		return r.list.set.WriteJSON(f.Gzip, write)
	}
	part, err := r.prepare(nil, f)
	if err != nil {
		return err
	}
	return write(part)
}
