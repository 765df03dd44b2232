// Package gzipchunk builds one gzip member from independently compressed chunks, so that a response can reuse the chunks
// of an earlier one. Several members would be simpler, but some HTTP clients read only the first.
//
//	+--------+-------------------------+-----+-------------------+--------+------+
//	| header | chunk or stored literal | ... | empty final block | CRC-32 | size |
//	+--------+-------------------------+-----+-------------------+--------+------+
//
// A chunk is a series of DEFLATE blocks that ends on a byte boundary and refers to no data before it.
package gzipchunk

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"sync"

	"github.com/klauspost/compress/flate"
)

// Threshold is the size in bytes from which a response is worth compressing.
const Threshold = 1400

// A Chunk is compressed text. It is immutable.
type Chunk struct {
	Data  []byte
	Size  int    // of the text
	crc   uint32 // of the text
	shift uint32 // x^(8*Size) modulo the CRC polynomial
}

var compressors = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, 4) // fails only for an invalid level
	return w
}}

// Compress compresses text.
func Compress(text []byte) *Chunk {
	var out bytes.Buffer // writes to it cannot fail
	w := compressors.Get().(*flate.Writer)
	defer compressors.Put(w)
	w.Reset(&out)
	w.Write(text)
	w.Flush()
	return &Chunk{Data: bytes.Clone(out.Bytes()), Size: len(text), crc: crc32.ChecksumIEEE(text), shift: shiftFor(len(text))}
}

// Encode returns text as a complete gzip member.
func Encode(text []byte) []byte {
	var m Member
	return m.AppendTrailer(m.AppendChunk(AppendHeader(nil), Compress(text)))
}

// AppendStored appends text as a complete gzip member of stored blocks, which are not compressed (RFC 1951, 3.2.4).
//
//	+------------+--------+---------+------+
//	| 1 if final | length | ^length | text |
//	+------------+--------+---------+------+
func AppendStored(b, text []byte) []byte {
	b = AppendHeader(b)
	for rest, final := text, byte(0); final == 0; {
		n := min(len(rest), math.MaxUint16)
		if n == len(rest) {
			final = 1
		}
		b = append(b, final, byte(n), byte(n>>8), ^byte(n), ^byte(n>>8))
		b, rest = append(b, rest[:n]...), rest[n:]
	}
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(text)), uint32(len(text)))
}

// A Member tracks the checksum and size of the gzip member being written.
type Member struct{ crc, size uint32 }

// AppendHeader starts a member.
func AppendHeader(b []byte) []byte { return append(b, 0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff) }

// AppendChunk adds a chunk without reading its text.
func (m *Member) AppendChunk(b []byte, c *Chunk) []byte {
	m.crc = multiply(m.crc, c.shift) ^ c.crc
	m.size += uint32(c.Size)
	return append(b, c.Data...)
}

// AppendLiteral adds one uncompressed byte.
func (m *Member) AppendLiteral(b []byte, literal byte) []byte {
	b = append(b, 0, 1, 0, 0xfe, 0xff, literal)
	m.crc = crc32.Update(m.crc, crc32.IEEETable, b[len(b)-1:])
	m.size++
	return b
}

// AppendTrailer ends the member.
func (m *Member) AppendTrailer(b []byte) []byte {
	b = append(b, 1, 0, 0, 0xff, 0xff)
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(b, m.crc), m.size)
}

// one is the polynomial 1. CRC-32 stores the lowest coefficient in the highest bit.
const one uint32 = 1 << 31

// multiply returns a*b modulo the CRC-32 polynomial.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b * (a >> 31)
		b = b>>1 ^ crc32.IEEE*(b&1)
	}
	return product
}

// shiftFor returns the factor that moves a CRC past size bytes.
func shiftFor(size int) uint32 {
	shift := one
	for power := one >> 8; size > 0; size, power = size>>1, multiply(power, power) {
		if size&1 == 1 {
			shift = multiply(shift, power)
		}
	}
	return shift
}
