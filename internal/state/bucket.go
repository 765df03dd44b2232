package state

import (
	"encoding/binary"
	"iter"
	"slices"
)

// A bucket bursts once it exceeds one of these limits. Each write copies a bucket, so they are small.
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
	payloads [][]byte // one for each row, or nil if no row has one
}

// A record is one row of a bucket.
type record struct {
	suffix, fields, payload []byte
	position                int // among the bucket's rows
	start, end              int // in bucket.records
}

func (b *bucket) all() iter.Seq[record] {
	return func(yield func(record) bool) {
		for r := (record{}); r.end < len(b.records); r.position++ {
			if b.payloads != nil {
				r.payload = b.payloads[r.position]
			}
			r.start = r.end
			r.suffix, r.end = lengthPrefixed(b.records, r.end)
			r.fields, r.end = lengthPrefixed(b.records, r.end)
			if !yield(r) {
				return
			}
		}
	}
}

// len returns the number of rows.
func (b *bucket) len() (n int) {
	if b.payloads != nil {
		return len(b.payloads)
	}
	for range b.all() {
		n++
	}
	return n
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
	return record{position: b.len(), start: len(b.records), end: len(b.records)}, false
}

// splice returns a copy of b in which records and their payloads take the place of r, a result of search.
func (b *bucket) splice(r record, records []byte, payloads ...[]byte) *bucket {
	next := &bucket{prefix: b.prefix, records: slices.Concat(b.records[:r.start], records, b.records[r.end:])}
	old := b.payloads
	if old == nil {
		if !slices.ContainsFunc(payloads, isPresent) {
			return next
		}
		old = make([][]byte, b.len())
	}
	after := r.position
	if r.end > r.start {
		after++
	}
	next.payloads = slices.Concat(old[:r.position], payloads, old[after:])
	return next
}

func isPresent(payload []byte) bool { return payload != nil }

// add appends a row to a bucket that is still being built.
func (b *bucket) add(suffix, fields, payload []byte) {
	if b.payloads == nil && payload != nil {
		b.payloads = make([][]byte, b.len())
	}
	if b.payloads != nil {
		b.payloads = append(b.payloads, payload)
	}
	b.records = appendRecord(b.records, suffix, fields)
}

func (b *bucket) overfull() bool {
	rows := b.len()
	return rows > maxBucketRows || (rows > 1 && len(b.records) > maxBucketBytes)
}

// burst divides the rows by the first byte in which their keys differ. A key that ends before that byte gets its own bucket.
func (b *bucket) burst() []*bucket {
	rows := slices.AppendSeq(make([]record, 0, maxBucketRows+1), b.all())
	shared := commonPrefix(string(rows[0].suffix), string(rows[len(rows)-1].suffix))
	var parts []*bucket
	for _, r := range rows {
		cut := min(shared+1, len(r.suffix))
		if prefix := b.prefix + string(r.suffix[:cut]); len(parts) == 0 || parts[len(parts)-1].prefix != prefix {
			parts = append(parts, &bucket{prefix: prefix})
		}
		parts[len(parts)-1].add(r.suffix[cut:], r.fields, r.payload)
	}
	return parts
}
