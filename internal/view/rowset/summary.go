package rowset

import (
	"crypto/sha256"
	"encoding/binary"

	"lictor/internal/rpc"
)

//go:generate go tool msgp -o summary_gen.go -tests=false -io=false

// A Summary describes a set by the digests of consecutive key ranges. It depends only on content, so any server can bring
// its holder up to date, also after a restart, a snapshot restore or an ACL change.
type Summary struct {
	Bounds  []string `msg:"b"` // ascending keys between the ranges
	Digests []uint64 `msg:"d"` // one more than Bounds
}

// These limits keep a summary small. Chunks that start with a longer key are merged into the range before them.
const (
	maxRanges   = 256
	maxBoundLen = 512
)

func (m *Summary) rangeAt(i int) (keys Range) {
	if i > 0 {
		keys.From = m.Bounds[i-1]
	}
	if i < len(m.Bounds) {
		keys.To = m.Bounds[i]
	}
	return keys
}

// Summary summarizes the set.
func (s *Set) Summary() (*Summary, error) {
	m := new(Summary)
	step := len(s.chunks)/maxRanges + 1
	for i := step; i < len(s.chunks); i += step {
		if key := s.chunks[i].first(); len(key) <= maxBoundLen {
			m.Bounds = append(m.Bounds, key)
		}
	}
	for i := range len(m.Bounds) + 1 {
		digest, err := s.Digest(m.rangeAt(i))
		if err != nil {
			return nil, err
		}
		m.Digests = append(m.Digests, digest)
	}
	return m, nil
}

// PatchFor returns a patch with the ranges in which s differs from the summarized set.
func (s *Set) PatchFor(m *Summary) (Patch, error) {
	if len(m.Digests) != len(m.Bounds)+1 || len(m.Digests) > maxRanges {
		return nil, rpc.Errorf(rpc.Invalid, "invalid result summary: %d digests for %d bounds", len(m.Digests), len(m.Bounds))
	}
	var w patchWriter
	for i, held := range m.Digests {
		keys := m.rangeAt(i)
		if i < len(m.Bounds) && keys.To <= keys.From {
			return nil, rpc.Errorf(rpc.Invalid, "invalid result summary: %v", errOrder)
		}
		digest, err := s.Digest(keys)
		if err != nil {
			return nil, err
		}
		if digest != held {
			w.replace(s, keys)
		}
	}
	return w.finish()
}

// Digest returns a hash of the rows in a range that is the same on every agent.
func (s *Set) Digest(keys Range) (uint64, error) {
	h := sha256.New()
	var encoder canonicalEncoder
	var packed []byte
	for r := range s.within(keys) {
		if r.digest.Load() == 0 {
			canonical, err := encoder.encode(r)
			if err != nil {
				return 0, err
			}
			sum := sha256.Sum256(canonical)
			r.digest.Store(binary.BigEndian.Uint64(sum[:]))
		}
		packed = binary.BigEndian.AppendUint64(packed[:0], r.digest.Load())
		h.Write(packed)
	}
	return binary.BigEndian.Uint64(h.Sum(nil)), nil
}
