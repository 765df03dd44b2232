package rowset

import (
	"bytes"
	"errors"

	"github.com/tinylib/msgp/msgp"
)

// A field diff describes a MessagePack value by its difference from an earlier one. It is one of:
//
//	bin                          the whole new value
//	map of name  -> field diff   the members of a map that changed or are new
//	map of index -> field diff   the elements of an array that changed
//
// The receiver applies it to its own encoding of the earlier value. That may have another map order, and more or fewer struct
// fields if the receiver runs another release, so a byte-wise diff would not do.

// maxFieldDepth limits the nesting of a field diff.
const maxFieldDepth = 16

// A member is an element of an array or map. The key of an array element is its encoded index.
type member struct{ key, value []byte }

// members splits an array or map. Any other value has no members.
func members(value []byte) (list []member, err error) {
	var n uint32
	kind := msgp.NextType(value)
	switch kind {
	case msgp.MapType:
		n, value, err = msgp.ReadMapHeaderBytes(value)
	case msgp.ArrayType:
		n, value, err = msgp.ReadArrayHeaderBytes(value)
	}
	next := func() (element []byte) {
		if err == nil {
			element = value
			value, err = msgp.Skip(value)
			element = element[:len(element)-len(value)]
		}
		return element
	}
	for i := uint32(0); i < n && err == nil; i++ {
		if kind == msgp.ArrayType {
			list = append(list, member{msgp.AppendUint32(nil, i), next()})
		} else {
			list = append(list, member{next(), next()})
		}
	}
	return list, err
}

func byKey(list []member) map[string][]byte {
	values := make(map[string][]byte, len(list))
	for _, m := range list {
		values[string(m.key)] = m.value
	}
	return values
}

// diffFields returns the field diff from old, which may be nil, to value. It returns nil if they are equal. Both must be valid.
func diffFields(old, value []byte, depth int) []byte {
	if bytes.Equal(old, value) {
		return nil
	}
	before, _ := members(old)
	after, _ := members(value)
	kind := msgp.NextType(value)
	if len(before) == 0 || depth == maxFieldDepth || kind != msgp.NextType(old) || kind == msgp.ArrayType && len(after) != len(before) {
		return msgp.AppendBytes(nil, value)
	}
	var changes []byte
	var count uint32
	removed := byKey(before)
	for _, m := range after {
		if diff := diffFields(removed[string(m.key)], m.value, depth+1); diff != nil {
			changes, count = append(append(changes, m.key...), diff...), count+1
		}
		delete(removed, string(m.key))
	}
	switch {
	case len(removed) > 0:
		return msgp.AppendBytes(nil, value)
	case count == 0: // only the order of a map differs
		return nil
	}
	return append(msgp.AppendMapHeader(nil, count), changes...)
}

var errFieldDiff = errors.New("field diff does not fit the row")

// applyFields appends old with a field diff applied. old is nil for a field that this agent does not have.
func applyFields(out, old, diff []byte, depth int) ([]byte, error) {
	if msgp.NextType(diff) == msgp.BinType {
		value, _, err := msgp.ReadBytesZC(diff)
		return append(out, value...), err
	}
	changes, err := members(diff)
	if err != nil || msgp.NextType(diff) != msgp.MapType || depth == maxFieldDepth {
		return nil, errFieldDiff
	}
	list, _ := members(old) // encoded locally
	known, changed := byKey(list), byKey(changes)
	for _, c := range changes {
		if known[string(c.key)] == nil {
			list = append(list, member{key: c.key})
		}
	}
	isArray := msgp.NextType(old) == msgp.ArrayType
	switch {
	case isArray && len(list) > len(known):
		return nil, errFieldDiff
	case isArray:
		out = msgp.AppendArrayHeader(out, uint32(len(list)))
	default:
		out = msgp.AppendMapHeader(out, uint32(len(list)))
	}
	for _, m := range list {
		if !isArray {
			out = append(out, m.key...)
		}
		if diff := changed[string(m.key)]; diff == nil {
			out = append(out, m.value...)
		} else if out, err = applyFields(out, m.value, diff, depth+1); err != nil {
			return nil, err
		}
	}
	return out, nil
}
