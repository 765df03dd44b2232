package rowset

import (
	"bytes"
	"encoding/json"
	"iter"
	"sync"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/view/gzipchunk"
)

const (
	partSize = 256 << 10 // a larger body is written in parts
	// cacheLimit is how much of one body stays cached. The rest is encoded again for each response, one chunk at a time.
	cacheLimit = 32 << 20
	// PreparedSize is how much of Set.Size PrepareJSON covers. The JSON of that many bytes normally fits in cacheLimit.
	PreparedSize = cacheLimit / 2
	// WriterSize estimates the buffers of one call of WriteJSON.
	WriterSize = 2 * partSize
)

// A Part is a piece of an HTTP body. Data is valid only during the call that receives it.
type Part struct {
	Data []byte
	Gzip bool // the body is compressed
	Last bool
}

var writers = sync.Pool{New: func() any { return &bodyWriter{scratch: new(bytes.Buffer)} }}

// A bodyWriter assembles one JSON body from chunks.
type bodyWriter struct {
	format  *Format
	out     []byte
	scratch *bytes.Buffer
	gzip    bool
	member  gzipchunk.Member
	cached  int // bytes of the body that are cached in chunks
}

// WriteJSON passes the set's JSON to write, compressed if acceptGzip is set and the body is large enough. Its memory does
// not grow with the size of the body beyond cacheLimit.
func (s *Set) WriteJSON(acceptGzip bool, write func(Part) error) error {
	if body := s.body.load(); body != nil && !acceptGzip {
		return write(Part{Data: body, Last: true})
	}
	w := writers.Get().(*bodyWriter)
	defer writers.Put(w)
	*w = bodyWriter{format: s.format, out: w.out[:0], scratch: w.scratch}
	if w.gzip = acceptGzip && w.worthCompressing(s); w.gzip {
		w.out = gzipchunk.AppendHeader(w.out)
	}
	brackets := s.format.brackets()
	w.literal(brackets[0])
	remaining, onePart := s.length, true
	for _, c := range s.chunks {
		if c.length == 0 {
			continue
		}
		if err := w.chunk(c); err != nil {
			return err
		}
		if remaining -= c.length; remaining == 0 {
			break
		}
		if w.literal(','); len(w.out) >= partSize {
			if err := write(Part{Data: w.out, Gzip: w.gzip}); err != nil {
				return err
			}
			w.out, onePart = w.out[:0], false
		}
	}
	if w.literal(brackets[1]); w.gzip {
		w.out = w.member.AppendTrailer(w.out)
	} else if onePart && !acceptGzip {
		s.body.store(bytes.Clone(w.out))
	}
	return write(Part{Data: w.out, Gzip: w.gzip, Last: true})
}

// EncodeJSON adds the set's JSON to out, and caches nothing.
func (s *Set) EncodeJSON(out *bytes.Buffer) error {
	w := bodyWriter{format: s.format, scratch: out}
	encoder, brackets := json.NewEncoder(out), s.format.brackets()
	out.WriteByte(brackets[0])
	for r := range s.All() {
		if err := w.row(encoder, r); err != nil {
			return err
		}
	}
	if s.length > 0 {
		out.Truncate(out.Len() - 1) // the last comma
	}
	return out.WriteByte(brackets[1])
}

func (f *Format) brackets() string {
	if f.Member != nil {
		return "{}"
	}
	return "[]"
}

// unprepared returns the chunks within PreparedSize whose encoding is not cached.
func (s *Set) unprepared(gzip bool) iter.Seq[*chunk] {
	return func(yield func(*chunk) bool) {
		size := 0
		for _, c := range s.chunks {
			cached := (gzip && c.compressed.Load() != nil) || (!gzip && c.json.Load() != nil)
			if size > PreparedSize || (c.length > 0 && !cached && !yield(c)) {
				return
			}
			size += c.size
		}
	}
}

// UnpreparedSize estimates the bytes that PrepareJSON has to encode.
func (s *Set) UnpreparedSize(gzip bool) (bytes int) {
	for c := range s.unprepared(gzip) {
		bytes += c.size * c.length / len(c.rows)
	}
	return bytes
}

// PrepareJSON caches the encodings that WriteJSON needs, so that they do not depend on how fast the first client reads.
func (s *Set) PrepareJSON(work *fairqueue.Work, gzip bool) error {
	w := writers.Get().(*bodyWriter)
	defer writers.Put(w)
	*w = bodyWriter{format: s.format, out: w.out, scratch: w.scratch, gzip: gzip}
	for c := range s.unprepared(gzip) {
		w.out = w.out[:0]
		if err := w.chunk(c); err != nil {
			return err
		}
		work.Count(c.size)
	}
	return nil
}

// worthCompressing reports whether the body reaches the compression threshold.
func (w *bodyWriter) worthCompressing(s *Set) bool {
	size := 1
	for _, c := range s.chunks {
		if c.length == 0 {
			continue
		}
		z, err := w.compressed(c)
		if err != nil {
			return false // writing the chunk reports it
		}
		if size += z.Size + 1; size >= gzipchunk.Threshold {
			return true
		}
	}
	return false
}

func (w *bodyWriter) literal(b byte) {
	if w.gzip {
		w.out = w.member.AppendLiteral(w.out, b)
	} else {
		w.out = append(w.out, b)
	}
}

func (w *bodyWriter) chunk(c *chunk) error {
	if !w.gzip {
		text, err := w.text(c, true)
		w.out = append(w.out, text...)
		return err
	}
	z, err := w.compressed(c)
	if err == nil {
		w.out = w.member.AppendChunk(w.out, z)
	}
	return err
}

// fits counts n bytes as cached and reports whether they are within cacheLimit.
func (w *bodyWriter) fits(n int) bool {
	w.cached += n
	return w.cached <= cacheLimit
}

func (w *bodyWriter) compressed(c *chunk) (*gzipchunk.Chunk, error) {
	if z := c.compressed.Load(); z != nil {
		w.cached += len(z.Data)
		return z, nil
	}
	c.compressing.Lock()
	defer c.compressing.Unlock()
	if z := c.compressed.Load(); z != nil {
		return z, nil
	}
	text, err := w.text(c, c.derived) // a result that never changes retains only its compressed form
	if err != nil {
		return nil, err
	}
	z := gzipchunk.Compress(text)
	if w.fits(len(z.Data)) {
		c.compressed.Store(z)
	}
	return z, nil
}

// text returns the chunk's rows separated by commas. It encodes only rows without a cached encoding. The result is valid
// until the next call.
func (w *bodyWriter) text(c *chunk, cache bool) ([]byte, error) {
	if text := c.json.Load(); text != nil {
		w.cached += len(*text)
		return *text, nil
	}
	w.scratch.Reset()
	encoder, ends := json.NewEncoder(w.scratch), make([]int, len(c.rows))
	for i, r := range c.rows {
		if err := w.row(encoder, r); err != nil {
			return nil, err
		}
		ends[i] = w.scratch.Len()
	}
	text := w.scratch.Bytes()[:w.scratch.Len()-1]
	if cache && w.fits(len(text)) {
		c.cacheJSON(bytes.Clone(text), ends)
	}
	return text, nil
}

// row adds a row and a comma to the scratch buffer.
func (w *bodyWriter) row(encoder *json.Encoder, r *Row) error {
	if r.Excluded != nil {
		return nil
	}
	if text := r.json.Load(); text != nil {
		w.scratch.Write(*text)
		return w.scratch.WriteByte(',')
	}
	if w.format.Member == nil {
		return w.encode(encoder, r.Value, ',')
	}
	name, content := w.format.Member(r.Value)
	if err := w.encode(encoder, name, ':'); err != nil {
		return err
	}
	return w.encode(encoder, content, ',')
}

func (w *bodyWriter) encode(encoder *json.Encoder, value any, separator byte) error {
	err := encoder.Encode(value)
	if err == nil {
		w.scratch.Bytes()[w.scratch.Len()-1] = separator // replaces the encoder's newline
	}
	return err
}

// cacheJSON retains text and points each row at its part, which frees the text of the chunk that the row came from.
// ends holds the offset after each row's comma.
func (c *chunk) cacheJSON(text []byte, ends []int) {
	parts, start := make([][]byte, len(c.rows)), 0
	for i, end := range ends {
		if end > start {
			parts[i], start = text[start:end-1], end
			c.rows[i].json.Store(&parts[i])
		}
	}
	c.json.Store(&text)
}
