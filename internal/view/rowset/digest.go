package rowset

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/state"
)

// A canonicalEncoder encodes equal rows to equal bytes, whatever the order of their maps.
type canonicalEncoder struct{ packed, canonical []byte }

// encode returns a row's key and value. The result is valid until the next call.
func (e *canonicalEncoder) encode(r *Row) (_ []byte, err error) {
	if e.packed, err = r.Value.MarshalMsg(e.packed[:0]); err != nil {
		return nil, err
	}
	e.canonical, err = state.AppendCanonical(msgp.AppendString(e.canonical[:0], r.Key), e.packed)
	return e.canonical, err
}

// SameValues reports whether both sets show the same values, under any keys and thus in any order.
func (s *Set) SameValues(other *Set) bool {
	if s.Len() != other.Len() {
		return false
	}
	var encoder canonicalEncoder
	var sums [2]uint64
	for c := range s.Diff(other) {
		for side, r := range [2]*Row{c.Old, c.New} {
			if r == nil {
				continue
			}
			encoded, err := encoder.encode(&Row{Value: r.Value})
			if err != nil {
				return false
			}
			hash := sha256.Sum256(encoded)
			sums[side] += binary.BigEndian.Uint64(hash[:])
		}
	}
	return sums[0] == sums[1]
}

// ChunkDigests returns the concatenated SHA-256 hashes of the chunks, without excluded rows. Unlike Digest, it is collision-resistant, but
// equal sets differ in it if their chunks have other boundaries. Each chunk is hashed once. work may be nil.
func (s *Set) ChunkDigests(work *fairqueue.Work) ([]byte, error) {
	s.encoding.Lock(work)
	defer s.encoding.Unlock(work)
	var encoder canonicalEncoder
	all := make([]byte, 0, len(s.chunks)*sha256.Size)
	for _, c := range s.chunks {
		if c.length == 0 {
			continue
		}
		if c.digest.Load() == nil {
			if err := c.hash(&encoder); err != nil {
				return nil, err
			}
			work.Count(c.size)
		}
		all = append(all, c.digest.Load()[:]...)
	}
	return all, nil
}

// hash sets c.digest.
func (c *chunk) hash(encoder *canonicalEncoder) error {
	h := sha256.New()
	for _, r := range c.rows {
		if r.Excluded != nil {
			continue
		}
		encoded, err := encoder.encode(r)
		if err != nil {
			return err
		}
		h.Write(encoded)
	}
	c.digest.Store((*[sha256.Size]byte)(h.Sum(nil)))
	return nil
}

// UndigestedSize estimates the bytes that ChunkDigests has to encode.
func (s *Set) UndigestedSize() (bytes int) {
	for _, c := range s.chunks {
		if c.digest.Load() == nil {
			bytes += c.size * c.length / len(c.rows)
		}
	}
	return bytes
}
