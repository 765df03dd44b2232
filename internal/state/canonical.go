package state

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/tinylib/msgp/msgp"
)

// Go iterates over maps in random order. Snapshots sort map keys, so that servers with the same state write the same bytes.

// hasMaps reports whether the encoding of t may depend on map order.
func hasMaps(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Map, reflect.Interface:
		return true
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return hasMaps(t.Elem(), seen)
	case reflect.Struct:
		for i := range t.NumField() {
			if hasMaps(t.Field(i).Type, seen) {
				return true
			}
		}
	}
	return false
}

// appendSorted appends the first value in b to dst with all its map keys sorted. It also returns the rest of b.
func appendSorted(dst, b []byte) (out, rest []byte, err error) {
	switch msgp.NextType(b) {
	case msgp.ArrayType:
		n, b, err := msgp.ReadArrayHeaderBytes(b)
		dst = msgp.AppendArrayHeader(dst, n)
		for range n {
			if err == nil {
				dst, b, err = appendSorted(dst, b)
			}
		}
		return dst, b, err
	case msgp.MapType:
		return appendMap(dst, b)
	}
	rest, err = msgp.Skip(b)
	return append(dst, b[:len(b)-len(rest)]...), rest, err
}

func appendMap(dst, b []byte) (out, rest []byte, err error) {
	n, b, err := msgp.ReadMapHeaderBytes(b)
	if err != nil {
		return dst, b, err
	}
	type pair struct{ key, value []byte }
	pairs := slices.Grow(make([]pair, 0, 32), int(n))[:n] // on the stack, except for a large map
	for i := range pairs {
		value, err := msgp.Skip(b)
		if err != nil {
			return dst, b, err
		}
		if rest, err = msgp.Skip(value); err != nil {
			return dst, b, err
		}
		pairs[i] = pair{b[:len(b)-len(value)], value[:len(value)-len(rest)]}
		b = rest
	}
	slices.SortFunc(pairs, func(a, b pair) int { return bytes.Compare(a.key, b.key) })
	dst = msgp.AppendMapHeader(dst, n)
	for _, p := range pairs {
		if dst, _, err = appendSorted(append(dst, p.key...), p.value); err != nil {
			return dst, b, err
		}
	}
	return dst, b, nil
}

// AppendCanonical appends a MessagePack value with the keys of its maps sorted, so that equal values give equal bytes.
// The value must come from a local encoder: its lengths are trusted.
func AppendCanonical(dst, value []byte) ([]byte, error) {
	dst, _, err := appendSorted(dst, value)
	return dst, err
}
