package h2conn

import (
	"encoding/binary"
	"net/http"
	"strings"
)

// The HTTP/2 server of net/http drops these trailers, which HTTP/1.1 forbade but gRPC allows as metadata. A handler sets them
// under an alias, and the connection restores the name. An alias has the length of its name, so the compression tables of
// both ends keep the same size, and consists of characters that HPACK does not compress, so it can be replaced in place.
var trailerAliases, trailerNames = makeAliases(
	"Authorization", "Cache-Control", "Content-Encoding", "Content-Range", "Expect", "If-Match", "If-Modified-Since", "If-None-Match", "If-Range",
	"If-Unmodified-Since", "Max-Forwards", "Pragma", "Proxy-Authenticate", "Proxy-Authorization", "Range", "Realm", "Www-Authenticate",
)

// maxAliasedTrailers keeps trailers with an alias within one frame.
const maxAliasedTrailers = 8 << 10

func makeAliases(names ...string) (aliases, byAlias map[string]string) {
	aliases, byAlias = map[string]string{}, map[string]string{}
	for i, name := range names {
		alias := strings.Repeat("^", len(name)-1) + string(rune('a'+i))
		aliases[name], byAlias[alias] = alias, strings.ToLower(name)
	}
	return aliases, byAlias
}

// AliasTrailers renames the trailers that net/http would drop. It is for an HTTP/2 response on a connection from Accept.
func AliasTrailers(trailers http.Header) {
	size := 0
	for name, values := range trailers {
		for _, value := range values {
			size += len(name) + len(value) + 8 // for the type and the lengths
		}
	}
	if size > maxAliasedTrailers {
		return
	}
	for name, values := range trailers {
		if alias, ok := trailerAliases[name]; ok {
			delete(trailers, name)
			trailers[alias] = values
		}
	}
}

// restoreNames replaces the aliases in a header block that net/http has encoded (RFC 7541, section 6).
func restoreNames(block []byte) {
	for len(block) > 0 {
		var index uint64
		switch first := block[0]; {
		case first&0x80 != 0: // an indexed field
			_, block = readInteger(block, 7)
			continue
		case first&0xe0 == 0x20: // a table size update
			_, block = readInteger(block, 5)
			continue
		case first&0x40 != 0:
			index, block = readInteger(block, 6)
		default:
			index, block = readInteger(block, 4)
		}
		if index == 0 {
			var name []byte
			name, block = readString(block)
			copy(name, trailerNames[string(name)])
		}
		_, block = readString(block)
	}
}

func readInteger(b []byte, prefixBits int) (value uint64, rest []byte) {
	limit := uint64(1)<<prefixBits - 1
	if value = uint64(b[0]) & limit; value < limit {
		return value, b[1:]
	}
	more, n := binary.Uvarint(b[1:])
	return value + more, b[1+n:]
}

// readString returns nil for a string in Huffman code.
func readString(b []byte) (text, rest []byte) {
	length, rest := readInteger(b, 7)
	if b[0]&0x80 != 0 {
		return nil, rest[length:]
	}
	return rest[:length], rest[length:]
}
