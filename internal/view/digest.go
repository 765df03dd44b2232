package view

import (
	"crypto/sha256"
	"slices"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/view/rowset"
)

// The first byte that a Digest covers. It keeps a body from matching rows, and rows from matching with another Delta.Filtered.
const (
	bodyDigest byte = iota
	rowsDigest
	filteredRowsDigest
)

// contentDigest returns the digest of r's content, which is computed once.
func (r *Result) contentDigest(w *fairqueue.Work) (*Digest, error) {
	if d := r.digest.Load(); d != nil {
		return d, nil
	}
	var data []byte
	var err error
	kind := bodyDigest
	if r.list == nil {
		data, err = r.rpcBody()
	} else {
		data, err = r.list.rows().ChunkDigests(w)
		if kind = rowsDigest; r.list.filtered {
			kind = filteredRowsDigest
		}
	}
	if err != nil {
		return nil, err
	}
	h, d := sha256.New(), new(Digest)
	h.Write([]byte{kind})
	h.Write(data)
	h.Sum(d[:0])
	r.digest.CompareAndSwap(nil, d)
	return r.digest.Load(), nil
}

// identify sets the digest of p if the recipient wants one. It sets none if hashing the rows would cost much more than size, the work for
// which the message was admitted.
func (to *recipient) identify(w *fairqueue.Work, r *Result, p *Response, size int) (err error) {
	if !to.wantsDigest || r.version == to.version || (r.list != nil && !to.deltas) {
		return nil
	}
	if r.list == nil || r.digest.Load() != nil || r.list.rows().UndigestedSize() <= max(2*size, rowset.LargeSize) {
		p.Digest, err = r.contentDigest(w)
	}
	return err
}

// holds reports whether the recipient has content with the digest, which may be nil.
func (to *recipient) holds(d *Digest) bool { return d != nil && slices.Contains(to.digests, *d) }

// keepDigest records that p was sent for r. The later messages of a stream need digests only for a summary that is not a list: other
// bodies differ from the previous one, and a list has deltas.
func (to *recipient) keepDigest(r *Result, p *Response) {
	d := r.digest.Load()
	held := p.Digest != nil || to.holds(d)
	to.wantsDigest, to.digests = to.wantsDigest && r.query.summary && r.query.list == nil, nil
	if to.wantsDigest && held {
		to.digests = []Digest{*d}
	}
}

// offerDigests adds to req the digests of the contents that any token holds for its query, and retains those in from until the response
// arrives. A list that follows a stream's deltas asks for no digest, which would cost the server a chunk for each changed row.
func (e *remoteEntry) offerDigests(req *Request, from *basis) {
	own := from.result
	if req.Subscribed && own != nil && own.inChunks() {
		return
	}
	from.offered = e.query.contents.load(e.argsHash)
	if own != nil && own.remote.shared && !slices.Contains(from.offered, own.content) {
		from.offered = append(variants{own.content}, from.offered...)
	}
	req.WantsDigest, req.CachedDigests = true, make([]Digest, len(from.offered))
	for i, c := range from.offered {
		req.CachedDigests[i] = *c.digest.Load()
	}
}

// heldContent returns the content that the digest of p identifies, or nil if there is no digest or this agent lacks the content.
func (e *remoteEntry) heldContent(p *Response, from basis) *content {
	if p.Digest == nil {
		return nil
	}
	if c := from.offered.find(p.Digest); c != nil {
		return c
	}
	for _, r := range []*Result{from.result, e.snapshot.Load().result} {
		if r != nil && r.remote.shared && r.hasDigest(p.Digest) {
			return r.content
		}
	}
	return e.query.contents.load(e.argsHash).find(p.Digest)
}

// receiveContent returns the content of p. rows is nil unless it is a list. It returns errBehind if p has only the digest of content that
// is no longer held, because fetches have overtaken the stream.
func (e *remoteEntry) receiveContent(p *Response, rows *rowList, from basis) (*content, error) {
	if held := e.heldContent(p, from); held != nil {
		return held, nil
	}
	c := &content{meter: meter{views: e.views}, list: rows}
	c.digest.Store(p.Digest)
	switch {
	case rows != nil:
		return c, nil
	case p.Digest != nil && len(p.Body) == 0:
		return nil, errBehind
	}
	return c, e.views.Queue.Compute(e.views.ctx, e.caller(), len(p.Body), func(*fairqueue.Work) (err error) {
		c.value, err = e.query.decode(p.Body)
		return err
	})
}
