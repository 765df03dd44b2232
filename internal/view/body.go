package view

import (
	"encoding/json"
	"sync"

	"lictor/internal/view/gzipchunk"
	"lictor/internal/view/rowset"
)

// bodies holds the encodings of a whole result. Each is made on first use.
type bodies struct {
	json, gzipped body
	rpc           body // for Response.Body
}

// A body is one encoding of a result.
type body struct {
	once sync.Once
	part rowset.Part
	err  error
}

// JSON returns the encoded result. The bytes are shared and must not be changed. Prefer WriteJSON for lists.
func (r *Result) JSON() ([]byte, error) {
	part, err := r.body(false)
	return part.Data, err
}

// WriteJSON passes the encoded result to write, compressed if acceptGzip is set and that is worthwhile. A large list comes
// in several parts.
func (r *Result) WriteJSON(acceptGzip bool, write func(rowset.Part) error) error {
	if r.list != nil && r.list.packed == nil {
		defer r.recount()
		return r.list.set.WriteJSON(acceptGzip, write)
	}
	part, err := r.body(acceptGzip)
	if err != nil {
		return err
	}
	return write(part)
}

func (r *Result) body(acceptGzip bool) (rowset.Part, error) {
	b := &r.bodies.json
	if acceptGzip {
		b = &r.bodies.gzipped
	}
	b.once.Do(func() {
		b.part, b.err = r.encode(acceptGzip)
		b.part.Last = true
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
