package msgpackcheck

// maxHeaderSize is the size of a type byte and the longest length field.
const maxHeaderSize = 5

// parseHeader returns the size in bytes of the first value in b, excluding its elements, and the number of its elements. A map
// entry counts as two. ok is false if the type byte is invalid or the length field is incomplete.
func parseHeader(b []byte) (size, elements int64, ok bool) {
	if len(b) == 0 {
		return 0, 0, false
	}
	switch t := b[0]; {
	case t < 0x80 || t >= 0xe0: // fixint
		return 1, 0, true
	case t < 0x90: // fixmap
		return 1, 2 * int64(t&0x0f), true
	case t < 0xa0: // fixarray
		return 1, int64(t & 0x0f), true
	case t < 0xc0: // fixstr
		return 1 + int64(t&0x1f), 0, true
	}
	f := formats[b[0]-0xc0]
	if f.fixed == 0 || int64(len(b)) <= f.lengthSize {
		return 0, 0, false
	}
	var length int64
	for _, digit := range b[1 : 1+f.lengthSize] {
		length = length<<8 | int64(digit)
	}
	if f.perEntry == 0 {
		return f.fixed + f.lengthSize + length, 0, true
	}
	return f.fixed + f.lengthSize, length * f.perEntry, true
}

// A format describes the layout that a type byte selects.
type format struct {
	fixed      int64 // size of the type byte and any fixed-size fields; 0 if the type byte is invalid
	lengthSize int64 // size of the big-endian length field after the type byte
	perEntry   int64 // elements per unit of length; 0 if the length counts bytes
}

// formats describes the type bytes 0xc0 to 0xdf.
var formats = [32]format{
	{1, 0, 0}, {0, 0, 0}, {1, 0, 0}, {1, 0, 0}, // nil, unused, false, true
	{1, 1, 0}, {1, 2, 0}, {1, 4, 0}, // bin 8, 16, 32
	{2, 1, 0}, {2, 2, 0}, {2, 4, 0}, // ext 8, 16, 32
	{5, 0, 0}, {9, 0, 0}, // float 32, 64
	{2, 0, 0}, {3, 0, 0}, {5, 0, 0}, {9, 0, 0}, // uint 8, 16, 32, 64
	{2, 0, 0}, {3, 0, 0}, {5, 0, 0}, {9, 0, 0}, // int 8, 16, 32, 64
	{3, 0, 0}, {4, 0, 0}, {6, 0, 0}, {10, 0, 0}, {18, 0, 0}, // fixext 1, 2, 4, 8, 16
	{1, 1, 0}, {1, 2, 0}, {1, 4, 0}, // str 8, 16, 32
	{1, 2, 1}, {1, 4, 1}, // array 16, 32
	{1, 2, 2}, {1, 4, 2}, // map 16, 32
}
