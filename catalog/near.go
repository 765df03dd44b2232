package catalog

import (
	"encoding/binary"
	"math"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view/list"
	"lictor/internal/view/rowset"
)

// sortOrigin returns the node to sort by, or "" if it is hidden from the token.
func sortOrigin(az acl.Authorizer, near string, named bool) string {
	if nearHidden(az, near, named) {
		return ""
	}
	return near
}

// sortByDistance orders the rows of a source by the round-trip time between their node and near. Nodes without a coordinate come
// last. Coordinates change constantly, so they wake no blocking query: the next request or change sorts the rows again. Those whose
// distance is unchanged are reused.
func sortByDistance[T rowset.Value](s *Service, near string, node func(T) string, source *list.Source[T]) *list.Source[T] {
	if near == "" || s.Distance == nil {
		return source
	}
	scan, index := source.Scan, source.Index
	source.Changed = nil
	source.Index = func(tx *state.Tx, scanned []list.Span, previous uint64) uint64 {
		if s.WatchCoordinates != nil {
			s.WatchCoordinates(tx.Passive())
		}
		return index(tx, scanned, previous)
	}
	source.Scan = func(tx *state.Tx, span list.Span, yield list.Yield[T]) {
		scan(tx, span, func(key string, row T, excluded error) {
			rtt, ok := s.Distance(tx, near, node(row))
			if !ok {
				rtt = math.MaxInt64
			}
			yield(string(binary.BigEndian.AppendUint64(nil, uint64(max(rtt, 0))))+key, row, excluded)
		})
	}
	return source
}
