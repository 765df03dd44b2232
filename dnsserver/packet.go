package dnsserver

import (
	"encoding/binary"
)

// Layout of a plain query, which nearly all resolvers send and inspect parses without the DNS library:
//
//	 0  id                2 bytes
//	 2  QR Opcode AA TC RD, RA Z AD CD Rcode
//	 4  QDCOUNT 1, ANCOUNT 0, NSCOUNT 0, ARCOUNT 0 or 1
//	12  question: labels, 0, type, class
//	    if ARCOUNT is 1: 0, 41, size, 0, version, DO and 15 zero bits, 0 (no options)
const (
	headerLen = 12
	optLen    = 11
	maxName   = 255
)

// A wireQuery is a query packet and the fields that inspect parsed from it.
type wireQuery struct {
	packet []byte
	end    int  // offset of the end of the question
	plain  bool // the packet has only the question and at most an OPT record without options
	edns   bool
	do     bool
	size   uint16
}

// isQuery reports whether packet has a whole header, without QR. Other packets get no response.
func isQuery(packet []byte) bool { return len(packet) >= headerLen && packet[2]&0x80 == 0 }

// inspect parses the header and question. It reports false unless there is exactly one question with an uncompressed name.
func inspect(packet []byte) (wireQuery, bool) {
	w := wireQuery{packet: packet}
	if len(packet) < headerLen || binary.BigEndian.Uint16(packet[4:]) != 1 {
		return w, false
	}
	i := headerLen
	for {
		if i >= len(packet) || packet[i] > 63 || i-headerLen >= maxName {
			return w, false
		}
		if packet[i] == 0 {
			break
		}
		i += 1 + int(packet[i])
	}
	if w.end = i + 5; w.end > len(packet) {
		return w, false
	}
	w.plain = packet[2]&^1 == 0 && binary.BigEndian.Uint32(packet[6:]) == 0 && w.parseAdditional()
	return w, true
}

// parseAdditional reports whether the question is followed by nothing, or by only an OPT record without options.
func (w *wireQuery) parseAdditional() bool {
	rest := w.packet[w.end:]
	switch binary.BigEndian.Uint16(w.packet[10:]) {
	case 0:
		return len(rest) == 0
	case 1:
		if len(rest) != optLen || binary.BigEndian.Uint32(rest)>>8 != 41 || binary.BigEndian.Uint16(rest[5:]) != 0 || binary.BigEndian.Uint16(rest[9:]) != 0 {
			return false
		}
		w.edns, w.size, w.do = true, binary.BigEndian.Uint16(rest[3:]), rest[7]&0x80 != 0
		return rest[7]&0x7f == 0 && rest[8] == 0
	}
	return false
}

// keyLen is the maximum length of a cache key without a token.
const keyLen = 4 + maxName + 4

// key appends the query's cache key to k: the transport, EDNS parameters and lowercase question.
func (w *wireQuery) key(k []byte, tcp bool) []byte {
	flags := byte(0)
	for i, set := range [...]bool{tcp, w.edns, w.do} {
		if set {
			flags |= 1 << i
		}
	}
	k = append(k, flags, byte(w.size>>8), byte(w.size))
	for _, c := range w.packet[headerLen : w.end-4] {
		if 'A' <= c && c <= 'Z' {
			c |= 0x20
		}
		k = append(k, c)
	}
	return append(k, w.packet[w.end-4:w.end]...)
}

// key appends the cache key of a caller's query to k. A tenant's has another flag and ends with its token.
func (c *caller) key(k []byte, w *wireQuery) []byte {
	if k = w.key(k, c.tcp); c.tenant {
		k[0] |= 0x80
		k = append(k, c.token...)
	}
	return k
}

// patch copies this query's ID, echoed flags and name spelling into an encoded response.
func (w *wireQuery) patch(response []byte) {
	copy(response, w.packet[:2])
	response[2] = response[2]&^0x79 | w.packet[2]&0x79 // opcode and RD
	response[3] = response[3]&^0x10 | w.packet[3]&0x10 // CD
	if len(response) >= w.end {
		copy(response[headerLen:w.end], w.packet[headerLen:w.end])
	}
}

// errorResponse returns a header-only response to packet.
func errorResponse(packet []byte, rcode byte) []byte {
	response := make([]byte, headerLen)
	copy(response, packet[:2])
	response[2] = 0x80 | packet[2]&0x79
	response[3] = packet[3]&0x10 | rcode
	return response
}
