package eventstream

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"lictor/internal/view/rowset"
)

// partialID is the ID of an event inside a snapshot or batch. Without it the client would retain the previous ID, although
// its rows no longer match that position.
const partialID = "partial"

// A position is the rows that a client holds between two batches. It is immutable. Its ID is a hash of the content: an
// index would not do, because ACL changes and snapshot restores give different rows the same index.
type position struct {
	id       string
	scope    [sha256.Size]byte
	versions []Version // by selector
	sums     []uint64  // by selector: the sum of the row digests, which a change updates without visiting other rows
}

// origin returns the position of a client without rows.
func origin(r Request) position {
	p := position{sums: make([]uint64, len(r.Selectors))}
	scope := fmt.Appendf(nil, "%q", r.Scope)
	for _, s := range r.Selectors {
		scope = fmt.Appendf(scope, "%q", s.Name)
		p.versions = append(p.versions, Version{Rows: rowset.Empty(nil)})
	}
	p.scope = sha256.Sum256(scope)
	return p
}

// advance returns the position at versions, and the number of rows that differ from p.
func (p position) advance(versions []Version) (next position, changes int, err error) {
	next = position{scope: p.scope, versions: versions, sums: slices.Clone(p.sums)}
	content := slices.Clone(p.scope[:])
	for i, v := range versions {
		old := p.versions[i].Rows
		for change := range v.Rows.Diff(old) {
			key := rowset.Exact(change.Key())
			before, errBefore := old.Digest(key)
			after, errAfter := v.Rows.Digest(key)
			if err := cmp.Or(errBefore, errAfter); err != nil {
				return position{}, 0, fmt.Errorf("hash row %q: %w", change.Key(), err)
			}
			next.sums[i] += after - before
			changes++
		}
		content = binary.BigEndian.AppendUint64(content, next.sums[i])
	}
	hash := sha256.Sum256(content)
	next.id = hex.EncodeToString(hash[:12])
	return next, changes, nil
}

// index returns the highest index of any selector.
func (p position) index() (index uint64) {
	for _, v := range p.versions {
		index = max(index, v.Index)
	}
	return index
}

// size estimates the encoded size of all rows.
func (p position) size() (bytes int) {
	for _, v := range p.versions {
		bytes += v.Rows.Size()
	}
	return bytes
}
