package rowset

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"weak"

	"github.com/klauspost/compress/s2"
	"github.com/tinylib/msgp/msgp"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
)

// A Patch turns one version of a set into another. Each element is a Snappy block of MessagePack records in key order:
//
//	+----------+--------+
//	| from str | to str |      starts an edit: deletes the rows in the range
//	+----------+--------+
//	| key str  | value bin |   adds a row to the current edit
//	+----------+-----------+
//	| key str  | diff map  |   changes some fields of an existing row (see fields.go); ends the current edit
//	+----------+-----------+
type Patch = [][]byte

const (
	blockSize    = 256 << 10
	maxExpansion = 32 // Snappy expands by a factor of less than 22
)

// blockBuffers holds temporary space for one block, compressed or not.
var blockBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// borrowBlock returns an empty buffer with room for size bytes. The caller returns it to blockBuffers, still empty.
func borrowBlock(size int) *bytes.Buffer {
	b := blockBuffers.Get().(*bytes.Buffer)
	b.Grow(size)
	return b
}

type patchWriter struct {
	patch         Patch
	block, packed []byte
	err           error
	work          *fairqueue.Work // may be nil
}

func (w *patchWriter) edit(keys Range) {
	w.flush(blockSize)
	w.block = msgp.AppendString(msgp.AppendString(w.block, keys.From), keys.To)
}

// change writes one changed row, as a field diff if that is smaller.
func (w *patchWriter) change(c Change) {
	if c.New == nil {
		w.edit(Exact(c.Key()))
		return
	}
	packed, err := c.New.pack()
	if c.Old != nil && err == nil {
		if diff := c.New.fieldsSince(c.Old, packed); msgp.NextType(diff) == msgp.MapType && len(diff) < len(packed) {
			w.flush(blockSize)
			w.block = append(msgp.AppendString(w.block, c.Key()), diff...)
			return
		}
	}
	w.edit(Exact(c.Key()))
	w.row(c.Key(), packed, err)
}

func (w *patchWriter) row(key string, packed []byte, err error) {
	if err != nil {
		w.err = fmt.Errorf("encode row %q: %w", key, err)
	}
	w.flush(blockSize)
	w.block = msgp.AppendBytes(msgp.AppendString(w.block, key), packed)
}

// replace writes an edit with all rows of a range.
func (w *patchWriter) replace(s *Set, keys Range) {
	w.edit(keys)
	for r := range s.within(keys) {
		var err error
		w.packed, err = r.Value.MarshalMsg(w.packed[:0])
		w.row(r.Key, w.packed, err)
	}
}

func (w *patchWriter) flush(atLeast int) {
	if len(w.block) >= atLeast {
		space := borrowBlock(s2.MaxEncodedLen(len(w.block)))
		w.patch = append(w.patch, bytes.Clone(s2.EncodeSnappy(space.AvailableBuffer(), w.block)))
		blockBuffers.Put(space)
		w.work.Count(len(w.block))
		w.block = w.block[:0]
	}
}

func (w *patchWriter) finish() (Patch, error) {
	w.flush(1)
	return w.patch, w.err
}

// Snapshot returns a patch that turns any set into s. It is encoded once and shared, that of a small set only until the next
// garbage collection. work may be nil.
func (s *Set) Snapshot(work *fairqueue.Work) (Patch, error) {
	s.encoding.Lock(work)
	defer s.encoding.Unlock(work)
	if cached := s.snapshot.Load(); cached != nil {
		return *cached, nil
	}
	if block := s.block.load(); block != nil {
		return Patch{block}, nil
	}
	space := borrowBlock(min(s.size, blockSize))
	defer blockBuffers.Put(space)
	w := patchWriter{block: space.AvailableBuffer(), work: work}
	w.replace(s, Range{})
	patch, err := w.finish()
	switch {
	case err != nil:
	case s.size < LargeSize && len(patch) == 1:
		s.block.store(patch[0])
	default:
		s.snapshot.Store(&patch)
	}
	return patch, err
}

// PatchSize returns the size of a patch in bytes.
func PatchSize(patch Patch) (bytes int) {
	for _, block := range patch {
		bytes += len(block)
	}
	return bytes
}

// DecodedSize returns the size of a patch without compression.
func DecodedSize(patch Patch) (bytes int) {
	for _, block := range patch {
		n, _ := s2.DecodedLen(block) // Apply reports a malformed block
		bytes += min(n, maxExpansion*len(block))
	}
	return bytes
}

// ChangedSize estimates the bytes that PatchFrom has to encode.
func (s *Set) ChangedSize(old *Set) (bytes int) {
	if cached := s.delta.Load(); cached != nil && cached.from.Value() == old {
		return 0
	}
	for c := range s.Diff(old) {
		bytes += len(c.Key())
		if c.New != nil {
			bytes += c.New.Value.Msgsize()
		}
	}
	return bytes
}

// PatchFrom returns the patch that turns old into s. Each changed row is encoded once for all subscribers.
func (s *Set) PatchFrom(old *Set) (Patch, error) {
	if cached := s.delta.Load(); cached != nil && cached.from.Value() == old {
		return cached.patch, nil
	}
	var w patchWriter
	for c := range s.Diff(old) {
		w.change(c)
	}
	patch, err := w.finish()
	if err == nil && PatchSize(patch) <= maxCachedPatch {
		s.delta.Store(&cachedPatch{weak.Make(old), patch})
	}
	return patch, err
}

// maxCachedPatch is small because a cached patch does not count in Footprint.
const maxCachedPatch = 4 << 10

// A cachedPatch serves the subscribers that hold the same version. It does not keep that version alive.
type cachedPatch struct {
	from  weak.Pointer[Set]
	patch Patch
}

// pack encodes a changed row. Subscribers need the encoding at about the same time.
func (r *Row) pack() ([]byte, error) {
	if packed := r.packed.load(); packed != nil {
		return packed, nil
	}
	packed, err := r.Value.MarshalMsg(nil)
	if err == nil {
		r.packed.store(packed)
	}
	return packed, err
}

// fieldsSince returns the field diff from old to r, whose encoding is packed. It returns nil if there is none.
func (r *Row) fieldsSince(old *Row, packed []byte) []byte {
	before, err := old.pack()
	if err != nil {
		return nil
	}
	return diffFields(before, packed, 0)
}

// Apply returns s with a patch from another agent applied. A malformed patch is an error.
func (s *Set) Apply(patch Patch) (*Set, error) { return s.ApplyFor(nil, patch) }

// ApplyFor is Apply as a part of work, which may be nil.
func (s *Set) ApplyFor(work *fairqueue.Work, patch Patch) (*Set, error) {
	r := patchReader{base: s}
	for _, block := range patch {
		work.Count(blockSize)
		if err := r.block(block); err != nil {
			return nil, fmt.Errorf("decode result delta: %w", err)
		}
	}
	return s.Update(r.edits...), nil
}

var errOrder = errors.New("keys are out of order")

type patchReader struct {
	base  *Set
	edits []Edit
	visit func(packed []byte) error // if set, it receives the whole rows instead of edits
}

func (r *patchReader) block(compressed []byte) error {
	n, err := s2.DecodedLen(compressed)
	if err != nil || n > maxExpansion*len(compressed) {
		return s2.ErrCorrupt
	}
	space := borrowBlock(n) // decoded rows copy what they need
	defer blockBuffers.Put(space)
	b, err := s2.Decode(space.AvailableBuffer(), compressed)
	for err == nil && len(b) > 0 {
		var key []byte
		if key, b, err = msgp.ReadStringZC(b); err != nil {
			break
		}
		switch msgp.NextType(b) {
		case msgp.BinType:
			b, err = r.row(key, b)
		case msgp.MapType:
			b, err = r.fields(string(key), b)
		default:
			b, err = r.edit(string(key), b)
		}
	}
	return err
}

func (r *patchReader) edit(from string, b []byte) ([]byte, error) {
	to, b, err := msgp.ReadStringBytes(b)
	if err != nil {
		return nil, err
	}
	return b, r.startEdit(Range{from, to})
}

func (r *patchReader) startEdit(keys Range) error {
	if n := len(r.edits); !keys.contains(keys.From) || n > 0 && (r.edits[n-1].To == "" || keys.From < r.edits[n-1].To) {
		return errOrder
	}
	r.edits = append(r.edits, Edit{Range: keys})
	return nil
}

func (r *patchReader) row(key, b []byte) ([]byte, error) {
	packed, b, err := msgp.ReadBytesZC(b)
	if err != nil {
		return nil, err
	}
	if r.visit != nil {
		return b, r.visit(packed)
	}
	return b, r.addRow(string(key), packed)
}

func (r *patchReader) fields(key string, b []byte) ([]byte, error) {
	rest, err := msgp.Skip(b)
	if err != nil {
		return nil, err
	}
	at := r.base.seek(key)
	if !at.valid() || at.key() != key {
		return nil, errFieldDiff
	}
	packed, err := at.next().Value.MarshalMsg(nil)
	if err == nil {
		packed, err = applyFields(nil, packed, b[:len(b)-len(rest)], 0)
	}
	if err == nil {
		err = r.startEdit(Exact(key))
	}
	if err != nil {
		return nil, err
	}
	return rest, r.addRow(key, packed)
}

// addRow adds a row to the current edit.
func (r *patchReader) addRow(key string, packed []byte) error {
	if len(r.edits) == 0 {
		return errOrder
	}
	e := &r.edits[len(r.edits)-1]
	if n := len(e.Rows); !e.contains(key) || n > 0 && key <= e.Rows[n-1].Key {
		return errOrder
	}
	row := &Row{Key: key, Value: r.base.format.New()}
	e.Rows = append(e.Rows, row)
	err := rpc.Decode(packed, row.Value)
	if share := r.base.format.Share; share != nil && err == nil {
		share(row.Value)
	}
	return err
}
