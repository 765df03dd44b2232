package view

import (
	"bytes"
	"slices"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/inputlimit"
	"lictor/internal/view/rowset"
)

// prettyBodies holds the indented JSON of a result.
type prettyBodies struct {
	mu    fairqueue.Mutex      // guards parts
	parts map[bool]rowset.Part // by Format.Gzip
}

// prettyBody returns the indented JSON, which is made once. w may be nil.
func (r *Result) prettyBody(w *fairqueue.Work, acceptGzip bool) (rowset.Part, error) {
	r.bodies.pretty.CompareAndSwap(nil, &prettyBodies{parts: map[bool]rowset.Part{}})
	b := r.bodies.pretty.Load()
	b.mu.Lock(w)
	defer b.mu.Unlock(w)
	part, ok := b.parts[acceptGzip]
	if ok {
		return part, nil
	}
	text := bytes.NewBuffer(make([]byte, 0, r.encodedSize()*3/2))
	if err := r.encodeUncached(text); err != nil {
		return part, err
	}
	w.Count(text.Len())
	part = rowset.Part{Data: slices.Concat(inputlimit.Indent(text.Bytes()), []byte{'\n'}), Last: true}
	if w.Count(len(part.Data)); acceptGzip {
		part = compressed(part.Data)
	}
	b.parts[acceptGzip] = part
	r.count(cap(part.Data))
	return part, nil
}
