package state

import (
	"encoding/binary"
	"iter"
	"slices"
)

// A bucket bursts once it exceeds one of these limits. Each write copies a bucket and wakes all of its watchers, so they are small.
const (
	maxBucketRows  = 32
	maxBucketBytes = 4 << 10
)

// A bucket holds the rows of a PackedTable whose keys start with prefix, in key order. It is immutable and never empty.
// records has one record for each row:
//
//	+---------+----------------------+---------+--------+
//	| length  | key without prefix   | length  | fields |
//	| uvarint |                      | uvarint |        |
//	+---------+----------------------+---------+--------+
//
// Payloads stay outside, so that a write does not copy them.
type bucket struct {
	prefix   string
	records  []byte
	payloads [][]byte
}

// A record is one row of a bucket.
type record struct {
	suffix, fields, payload []byte
	position                int // among the bucket's rows
	start, end              int // in bucket.records
}

func (b *bucket) all() iter.Seq[record] {
	return func(yield func(record) bool) {
		var r record
		for r.position, r.payload = range b.payloads {
			r.start = r.end
			r.suffix, r.end = lengthPrefixed(b.records, r.end)
			r.fields, r.end = lengthPrefixed(b.records, r.end)
			if !yield(r) {
				return
			}
		}
	}
}

// lengthPrefixed returns the value at an offset, and the offset after it.
func lengthPrefixed(data []byte, offset int) (value []byte, end int) {
	length, n := binary.Uvarint(data[offset:])
	end = offset + n + int(length)
	return data[offset+n : end], end
}

func appendRecord[S string | []byte](records []byte, suffix S, fields []byte) []byte {
	records = append(binary.AppendUvarint(records, uint64(len(suffix))), suffix...)
	return append(binary.AppendUvarint(records, uint64(len(fields))), fields...)
}

// search returns the record of a key that starts with b.prefix. If there is none, it returns an empty record at the place where the
// key belongs.
func (b *bucket) search(key string) (r record, found bool) {
	suffix := key[len(b.prefix):]
	for r := range b.all() {
		if string(r.suffix) == suffix {
			return r, true
		} else if string(r.suffix) > suffix {
			return record{position: r.position, start: r.start, end: r.start}, false
		}
	}
	return record{position: len(b.payloads), start: len(b.records), end: len(b.records)}, false
}

// splice returns a copy of b in which records and their payloads take the place of r, a result of search.
func (b *bucket) splice(r record, records []byte, payloads ...[]byte) *bucket {
	after := r.position
	if r.end > r.start {
		after++
	}
	return &bucket{
		prefix:   b.prefix,
		records:  slices.Concat(b.records[:r.start], records, b.records[r.end:]),
		payloads: slices.Concat(b.payloads[:r.position], payloads, b.payloads[after:]),
	}
}

func (b *bucket) overfull() bool {
	return len(b.payloads) > maxBucketRows || len(b.payloads) > 1 && len(b.records) > maxBucketBytes
}

// burst divides the rows by the first byte in which their keys differ. A key that ends before that byte gets its own bucket.
func (b *bucket) burst() []*bucket {
	rows := slices.Collect(b.all())
	shared := commonPrefix(string(rows[0].suffix), string(rows[len(rows)-1].suffix))
	var parts []*bucket
	for _, r := range rows {
		cut := min(shared+1, len(r.suffix))
		if prefix := b.prefix + string(r.suffix[:cut]); len(parts) == 0 || parts[len(parts)-1].prefix != prefix {
			parts = append(parts, &bucket{prefix: prefix})
		}
		part := parts[len(parts)-1]
		part.records, part.payloads = appendRecord(part.records, r.suffix[cut:], r.fields), append(part.payloads, r.payload)
	}
	return parts
}
