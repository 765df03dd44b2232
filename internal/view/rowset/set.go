// Package rowset holds a list result as an immutable ordered set of keyed rows. Rows are grouped into chunks, and versions
// of a set share their unchanged rows and chunks with the cached encodings. Updating, comparing, encoding or compressing a
// new version therefore costs one pointer per chunk plus the work for the rows that changed.
package rowset

import (
	"crypto/sha256"
	"errors"
	"iter"
	"reflect"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/sys/heapsize"
	"lictor/internal/view/gzipchunk"
)

// A Value is the content of a row: a pointer to a struct with generated MessagePack code.
type Value = msgp.MarshalSizer

// ErrNoMatch marks a row that the query's arguments reject, such as a failing instance with ?passing.
var ErrNoMatch = errors.New("row does not match the filter")

// A Row is one element of a list result. It must not be changed once it is in a Set.
type Row struct {
	Key   string // orders the rows
	Value Value
	// Excluded is ErrNoMatch or the filter's error for a row that is not part of the result. Such a row stays in the set
	// because ACLs apply before filters: neither an error nor the "filtered by ACLs" flag may reveal a hidden row's content.
	Excluded error

	json   atomic.Pointer[[]byte]
	packed weakBytes
	digest atomic.Uint64
	// id is random and not zero. replaces is the id of the row that Update found to differ from this one, which saves each
	// subscriber the comparison. A collision only reports an equal row as changed.
	id, replaces   uint32
	total, private uint32 // see Memory; set by Update
	generation     uint64 // of the first set with this row; 0 in a Selection's copy
}

// Memory estimates the heap that rows take, without their encodings.
type Memory struct {
	Total   int // all that the rows refer to
	Private int // the part that the state does not hold too, on the server that evaluated the rows and while they are current
}

func (m *Memory) add(other Memory) {
	m.Total += other.Total
	m.Private += other.Private
}

// A StateBacked is a Value that refers to rows of the state. Any other Value counts in full as Memory.Private.
type StateBacked interface {
	// PrivateSize returns the bytes that were allocated to build the value from those rows.
	PrivateSize() int
}

// jsonSliceSize is the size of the slice that points to a row's part of its chunk's JSON.
const jsonSliceSize = 24

// measure sets r.total and r.private.
func (r *Row) measure() {
	own := heapsize.Shallow[Row]() + heapsize.Block(len(r.Key)) + jsonSliceSize
	r.total = uint32(own + heapsize.Of(r.Value))
	r.private = r.total
	if value, ok := r.Value.(StateBacked); ok {
		r.private = uint32(own + value.PrivateSize())
	}
}

func (r *Row) equal(other *Row) bool {
	if r == other {
		return true
	}
	if !errors.Is(r.Excluded, other.Excluded) {
		return false
	}
	if value, ok := r.Value.(Revised); ok {
		return value.SameContent(other.Value)
	}
	return reflect.DeepEqual(r.Value, other.Value)
}

// A Format describes the rows of one query.
type Format struct {
	// New returns an empty value to decode into.
	New func() Value
	// Share, if set, may replace parts of a decoded value with equal ones that other rows have.
	Share func(Value)
	// Member is set if the result is a JSON object instead of an array. It returns a row's name and content.
	Member func(Value) (name string, content any)
}

// A chunk is a non-empty run of consecutive rows.
type chunk struct {
	rows     []*Row
	length   int    // rows that are not excluded
	size     int    // estimated encoded size of all rows
	revision uint64 // see Set.Revision
	memory   Memory
	err      error // first filter error
	derived  bool  // built from another chunk, so its rows are likely to be encoded again

	generation uint64 // of the first set with this chunk; 0 if a Selection made it

	digest      atomic.Pointer[[sha256.Size]byte] // see Set.ChunkDigests
	json        atomic.Pointer[[]byte]
	compressed  atomic.Pointer[gzipchunk.Chunk]
	compressing sync.Mutex // lets requests that wake together share one compression
}

func (c *chunk) add(r *Row) {
	c.rows = append(c.rows, r)
	c.size += r.Value.Msgsize()
	c.memory.add(Memory{int(r.total), int(r.private)})
	if r.Excluded == nil {
		c.length++
		c.revision += r.revision()
	} else if c.err == nil && !errors.Is(r.Excluded, ErrNoMatch) {
		c.err = r.Excluded
	}
}

func (c *chunk) first() string { return c.rows[0].Key }
func (c *chunk) last() string  { return c.rows[len(c.rows)-1].Key }

// footprint estimates the chunk's memory with its cached encodings, but without its rows.
func (c *chunk) footprint() int {
	const overhead = 224
	n := overhead + 8*cap(c.rows)
	if text := c.json.Load(); text != nil {
		n += cap(*text)
	}
	if z := c.compressed.Load(); z != nil {
		n += cap(z.Data)
	}
	return n
}

// LargeSize is the encoded size from which a result is worth keeping and comparing. A smaller one is cheaper to build and send again.
const LargeSize = 128 << 10

// A Set is one version of a list result. It is safe for concurrent use.
type Set struct {
	format *Format
	chunks []*chunk
	length int
	total  int
	size   int
	memory Memory
	err    error

	generation uint64 // how many updates led to this version

	body     weakBytes                   // the uncompressed JSON, if it fits in one Part
	snapshot atomic.Pointer[Patch]       // of a large set
	block    weakBytes                   // the snapshot of a small set
	delta    atomic.Pointer[cachedPatch] // the last small result of PatchFrom
	encoding fairqueue.Mutex             // lets agents that subscribe together share one snapshot
}

// Empty returns a set without rows.
func Empty(f *Format) *Set { return &Set{format: f} }

func (s *Set) add(c *chunk) {
	if len(c.rows) == 0 {
		return
	}
	s.chunks = append(s.chunks, c)
	s.length += c.length
	s.total += len(c.rows)
	s.size += c.size
	s.memory.add(c.memory)
	if s.err == nil {
		s.err = c.err
	}
}

// Len returns the number of rows that are not excluded.
func (s *Set) Len() int { return s.length }

// Total returns the number of rows, including excluded ones.
func (s *Set) Total() int { return s.total }

// Err returns the first error that the query's filter gave for a row of the set.
func (s *Set) Err() error { return s.err }

// Size estimates the encoded size of the row values in bytes.
func (s *Set) Size() int { return s.size }

// Memory returns the memory of the rows, including excluded ones.
func (s *Set) Memory() Memory { return s.memory }

// Footprint estimates the bytes of the set's chunks and cached encodings. Memory has the rest.
func (s *Set) Footprint() (bytes int) {
	for _, c := range s.chunks {
		bytes += c.footprint()
	}
	return bytes + s.snapshotSize()
}

func (s *Set) snapshotSize() int {
	if patch := s.snapshot.Load(); patch != nil {
		return PatchSize(*patch)
	}
	return 0
}

// All returns the rows that are not excluded, in key order.
func (s *Set) All() iter.Seq[*Row] { return s.within(Range{}) }

func (s *Set) within(keys Range) iter.Seq[*Row] {
	return func(yield func(*Row) bool) {
		for c := s.seek(keys.From); c.in(keys); {
			if r := c.next(); r.Excluded == nil && !yield(r) {
				return
			}
		}
	}
}

// A cursor is a position in a set.
type cursor struct {
	chunks []*chunk // starting with the current one
	at     int
}

// seek returns the position of the first row whose key is not less than key.
func (s *Set) seek(key string) cursor {
	c := cursor{chunks: s.chunks[sort.Search(len(s.chunks), func(i int) bool { return s.chunks[i].last() >= key }):]}
	if c.valid() {
		rows := c.chunks[0].rows
		c.at = sort.Search(len(rows), func(i int) bool { return rows[i].Key >= key })
	}
	return c
}

func (c *cursor) valid() bool        { return len(c.chunks) > 0 }
func (c *cursor) key() string        { return c.chunks[0].rows[c.at].Key }
func (c *cursor) in(keys Range) bool { return c.valid() && keys.contains(c.key()) }
func (c *cursor) skipChunk()         { c.chunks, c.at = c.chunks[1:], 0 }

func (c *cursor) next() *Row {
	r := c.chunks[0].rows[c.at]
	if c.at++; c.at == len(c.chunks[0].rows) {
		c.skipChunk()
	}
	return r
}
