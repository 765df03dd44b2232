package view

import (
	"bytes"
	"encoding/json"
	"sync"
	"sync/atomic"

	"lictor/internal/foundation/sys/heapsize"
	"lictor/internal/view/gzipchunk"
	"lictor/internal/view/rowset"
)

// bodies holds the encodings of a whole result. Each is made on first use.
type bodies struct {
	json, gzipped body
	pretty        atomic.Pointer[prettyBodies] // nil until one is needed
	rpc           body                         // for Response.Body
	size          atomic.Int64                 // caches encodedSize
	uncached      atomic.Int32                 // responses with Format.Uncached
}

// A body is one encoding of a result.
type body struct {
	once sync.Once
	made atomic.Bool // a JSON body is complete
	part rowset.Part
	err  error
}

// JSON returns the encoded result. The bytes are shared and must not be changed. A response uses Send instead.
func (r *Result) JSON() ([]byte, error) {
	part, err := r.body(false)
	return part.Data, err
}

// encodedSize estimates the size of the result in any uncompressed encoding.
func (r *Result) encodedSize() int {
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

// inChunks reports whether the result's JSON is cached in the chunks of its rows, instead of in bodies.
func (r *Result) inChunks() bool { return r.list != nil && r.list.packed == nil }

func (b *bodies) of(acceptGzip bool) *body {
	if acceptGzip {
		return &b.gzipped
	}
	return &b.json
}

// body returns the result's JSON in one part.
func (r *Result) body(acceptGzip bool) (rowset.Part, error) {
	b := r.bodies.of(acceptGzip)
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
		all = compressed(all.Data)
	default:
		all.Data, err = json.Marshal(r.value)
	}
	return all, err
}

// compressed returns a whole body, compressed if that is worthwhile.
func compressed(text []byte) rowset.Part {
	if len(text) < gzipchunk.Threshold {
		return rowset.Part{Data: text, Last: true}
	}
	return rowset.Part{Data: gzipchunk.Encode(text), Gzip: true, Last: true}
}

// encodeUncached adds the result's JSON to out.
func (r *Result) encodeUncached(out *bytes.Buffer) error {
	if r.Packed() {
		if ok, err := r.list.packed.empty.Transcode(out, r.list.packed.patch); ok {
			return err
		}
	}
	if r.list != nil {
		return r.list.rows().EncodeJSON(out)
	}
	err := json.NewEncoder(out).Encode(r.value)
	if err == nil {
		out.Truncate(out.Len() - 1) // the encoder's newline
	}
	return err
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
