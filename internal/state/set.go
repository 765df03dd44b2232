package state

import (
	"reflect"
	"slices"
)

// smallSet is the size up to which a set searches its slice.
const smallSet = 32

// A set is a slice without duplicates.
type set[T comparable] struct {
	items []T
	index map[T]struct{} // nil while the set is small
}

// size estimates the bytes of the slice and the map.
func (s *set[T]) size() int {
	return (cap(s.items) + 2*len(s.index)) * int(reflect.TypeFor[T]().Size())
}

func (s *set[T]) add(item T) {
	if s.index == nil {
		if slices.Contains(s.items, item) {
			return
		}
		if s.items = append(s.items, item); len(s.items) > smallSet {
			s.index = map[T]struct{}{}
			for _, item := range s.items {
				s.index[item] = struct{}{}
			}
		}
		return
	}
	if _, found := s.index[item]; !found {
		s.items, s.index[item] = append(s.items, item), struct{}{}
	}
}
