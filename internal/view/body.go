package view

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"weak"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/sys/heapsize"
	"lictor/internal/view/gzipchunk"
	"lictor/internal/view/rowset"
)

// bodies holds the encodings of a whole result. Each is made on first use.
type bodies struct {
	json, gzipped body
	rpc           body         // for Response.Body
	size          atomic.Int64 // caches EncodedSize
	uncached      atomic.Int32 // calls of EncodeJSON
}

// A body is one encoding of a result.
type body struct {
	once sync.Once
	made atomic.Bool // a JSON body is complete
	part rowset.Part
	err  error

	pretty atomic.Pointer[weak.Pointer[rowset.Part]] // the indented form of a JSON body
}

// JSON returns the encoded result. The bytes are shared and must not be changed. Prefer WriteJSON for lists.
func (r *Result) JSON() ([]byte, error) {
	part, err := r.body(false)
	return part.Data, err
}

// WriteJSON passes the encoded result to write, compressed if acceptGzip is set and that is worthwhile. A large list comes
// in several parts.
func (r *Result) WriteJSON(acceptGzip bool, write func(rowset.Part) error) error {
	if r.inChunks() {
		defer r.recount()
		return r.list.set.WriteJSON(acceptGzip, write)
	}
	part, err := r.body(acceptGzip)
	if err != nil {
		return err
	}
	return write(part)
}

// EncodedSize estimates the size of the result in any uncompressed encoding.
func (r *Result) EncodedSize() int {
	switch l := r.list; {
	case l == nil:
		if r.bodies.size.Load() == 0 {
			r.bodies.size.Store(int64(heapsize.Of(r.value)))
		}
		return int(r.bodies.size.Load())
	case l.packed != nil:
		return rowset.DecodedSize(l.packed.patch)
	default:
		return l.set.Size() / max(1, l.set.Total()) * l.set.Len()
	}
}

// SendJSON is WriteJSON within the agent's limits on memory and CPU. Only the request that makes a large encoding holds a grant while it
// writes. Those that share the encoding need none.
func (r *Result) SendJSON(ctx context.Context, caller fairqueue.Caller, acceptGzip bool, write func(rowset.Part) error) error {
	queue, shared := r.views.Queue, false
	grant, err := queue.Encode(ctx, caller, r.unpreparedSize(acceptGzip), func(w *fairqueue.Work) error {
		if shared = r.unpreparedSize(acceptGzip) == 0; shared {
			return nil
		}
		if r.inChunks() {
			defer r.recount()
			return r.list.set.PrepareJSON(w, acceptGzip)
		}
		_, err := r.body(acceptGzip)
		return err
	})
	if err != nil {
		return err
	}
	defer grant.Release()
	if shared {
		grant.Release()
	}
	if !r.inChunks() {
		return r.WriteJSON(acceptGzip, write)
	}
	return queue.Compute(ctx, caller, r.EncodedSize()-rowset.PreparedSize, func(w *fairqueue.Work) error {
		return r.WriteJSON(acceptGzip, func(p rowset.Part) error { return w.Unseated(func() error { return write(p) }) })
	})
}

// inChunks reports whether the result's JSON is cached in the chunks of its rows, instead of in bodies.
func (r *Result) inChunks() bool { return r.list != nil && r.list.packed == nil }

// unpreparedSize estimates the bytes that have to be encoded before the result can be written.
func (r *Result) unpreparedSize(acceptGzip bool) int {
	switch {
	case r.inChunks():
		return r.list.set.UnpreparedSize(acceptGzip)
	case r.bodies.http(acceptGzip).made.Load():
		return 0
	}
	return r.EncodedSize()
}

func (b *bodies) http(acceptGzip bool) *body {
	if acceptGzip {
		return &b.gzipped
	}
	return &b.json
}

func (r *Result) body(acceptGzip bool) (rowset.Part, error) {
	b := r.bodies.http(acceptGzip)
	b.once.Do(func() {
		b.part, b.err = r.encode(acceptGzip)
		b.part.Last = true
		b.made.Store(true)
		r.count(cap(b.part.Data))
	})
	return b.part, b.err
}

func (r *Result) encode(acceptGzip bool) (all rowset.Part, err error) {
	switch {
	case r.list != nil:
		defer r.recount()
		err = r.list.rows().WriteJSON(acceptGzip, func(p rowset.Part) error {
			all.Data, all.Gzip = append(all.Data, p.Data...), p.Gzip
			return nil
		})
	case acceptGzip:
		all.Data, err = r.JSON()
		if len(all.Data) >= gzipchunk.Threshold {
			all.Data, all.Gzip = gzipchunk.Encode(all.Data), true
		}
	default:
		all.Data, err = json.Marshal(r.value)
	}
	return all, err
}

// rpcBody returns the whole result in its RPC encoding, which is made once.
func (r *Result) rpcBody() ([]byte, error) {
	b := &r.bodies.rpc
	b.once.Do(func() {
		b.part.Data, b.err = r.query.encode(r.fullValue())
		r.count(cap(b.part.Data))
	})
	return b.part.Data, b.err
}
