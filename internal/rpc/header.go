package rpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"
)

// The range of supported protocol versions. Both sides send theirs and use the newest that they share.
const (
	versionNewest uint16 = 4
	versionOldest uint16 = 4
)

// hello returns the first frame of each side. A client agent adds its node name. Later versions may append to the payload.
//
//	0        2        4        5
//	+--------+--------+--------+--- ... ---+-- ...
//	| newest | oldest | length | node name |
//	+--------+--------+--------+--- ... ---+-- ...
func hello(clientName string) []byte {
	payload := binary.BigEndian.AppendUint16(nil, versionNewest)
	payload = binary.BigEndian.AppendUint16(payload, versionOldest)
	if clientName != "" && len(clientName) <= math.MaxUint8 {
		payload = append(append(payload, byte(len(clientName))), clientName...)
	}
	return append(appendFrameHeader(nil, kindHello, false, 0, len(payload)), payload...)
}

// clientNameOf returns the node name in a valid hello frame, or "".
func clientNameOf(hello frame) string {
	if rest := hello.payload[4:]; len(rest) > 0 && len(rest) > int(rest[0]) {
		return string(rest[1:][:rest[0]])
	}
	return ""
}

// checkHello returns an error unless f is a hello frame with a compatible version.
func checkHello(f frame) error {
	if f.kind != kindHello || f.more || len(f.payload) < 4 {
		return fmt.Errorf("expected hello frame: %w", errFrame)
	}
	newest, oldest := binary.BigEndian.Uint16(f.payload), binary.BigEndian.Uint16(f.payload[2:])
	if newest < versionOldest || oldest > versionNewest {
		return fmt.Errorf("incompatible RPC protocol: remote node supports versions %d to %d, this node %d to %d", oldest, newest, versionOldest, versionNewest)
	}
	return nil
}

// A requestHeader precedes the arguments of a call.
//
//	0              8        12      13       14                +1                +2
//	+--------------+--------+-------+--------+-- ... -+--------+--- ... ----+--------+-- ... -+
//	| timeout (ns) | window | flags | length | method | length | datacenter | length | token  |
//	+--------------+--------+-------+--------+-- ... -+--------+--- ... ----+--------+-- ... -+
//
// A timeout of 0 means no deadline. The window is a stream's initial credit in bytes. Flag bit 0 is Header.Direct, bits 1 and 2 are
// Header.Hops. Bit 3 means that Header.Source and Header.Note follow, with lengths of one and two bytes. Bit 4 is
// Header.Agent, bit 5 Header.Diagnosis and bit 6 Header.Repeat. Bit 7 is 0.
type requestHeader struct {
	Header
	method  string
	timeout time.Duration
	window  uint32
}

const (
	fixedHeaderSize = 8 + 4 + 1
	flagDirect      = 1
	shiftHops       = 1
	flagCaller      = 8
	flagAgent       = 16
	flagDiagnosis   = 32
	flagRepeat      = 64
	knownFlags      = flagDirect | MaxHops<<shiftHops | flagCaller | flagAgent | flagDiagnosis | flagRepeat
)

// maxToken limits the length of a token, so that a header fits in one frame.
const maxToken = 16 << 10

var errTruncatedHeader = errors.New("truncated RPC request header")

func (h *requestHeader) check() error {
	switch {
	case len(h.method) > math.MaxUint8:
		return Errorf(Invalid, "RPC method name is too long")
	case len(h.Datacenter) > math.MaxUint8:
		return Errorf(Invalid, "datacenter name is too long")
	case h.Hops > MaxHops:
		return Errorf(Invalid, "RPC was forwarded too many times")
	case len(h.Token) > maxToken:
		return Errorf(Invalid, "ACL token is too long")
	case len(h.Source) > math.MaxUint8 || len(h.Note) > maxToken:
		return Errorf(Invalid, "source address or note is too long")
	}
	return nil
}

// hasCaller reports whether the source and the note are sent.
func (h *requestHeader) hasCaller() bool {
	return h.Source != "" || h.Note != ""
}

func (h *requestHeader) size() int {
	size := fixedHeaderSize + 1 + len(h.method) + 1 + len(h.Datacenter) + 2 + len(h.Token)
	if h.hasCaller() {
		size += 1 + len(h.Source) + 2 + len(h.Note)
	}
	return size
}

func (h *requestHeader) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(h.timeout))
	b = binary.BigEndian.AppendUint32(b, h.window)
	flags := h.Hops << shiftHops
	if h.Direct {
		flags |= flagDirect
	}
	if h.hasCaller() {
		flags |= flagCaller
	}
	if h.Agent {
		flags |= flagAgent
	}
	if h.Diagnosis {
		flags |= flagDiagnosis
	}
	if h.Repeat {
		flags |= flagRepeat
	}
	b = append(append(b, flags, byte(len(h.method))), h.method...)
	b = append(append(b, byte(len(h.Datacenter))), h.Datacenter...)
	b = binary.BigEndian.AppendUint16(b, uint16(len(h.Token)))
	b = append(b, h.Token...)
	if h.hasCaller() {
		b = append(append(b, byte(len(h.Source))), h.Source...)
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(h.Note))), h.Note...)
	}
	return b
}

// parseRequestHeader returns the header and the arguments that follow it.
func parseRequestHeader(b []byte) (h requestHeader, args []byte, err error) {
	if len(b) < fixedHeaderSize {
		return h, nil, errTruncatedHeader
	}
	timeout := binary.BigEndian.Uint64(b)
	h.timeout = time.Duration(min(timeout, math.MaxInt64))
	if h.window = binary.BigEndian.Uint32(b[8:]); h.window > maxCredit {
		return h, nil, errFrame
	}
	flags := b[12]
	if flags&^knownFlags != 0 {
		return h, nil, errFrame
	}
	h.Direct, h.Hops = flags&flagDirect != 0, flags>>shiftHops&MaxHops
	h.Agent, h.Diagnosis, h.Repeat = flags&flagAgent != 0, flags&flagDiagnosis != 0, flags&flagRepeat != 0
	b = b[fixedHeaderSize:]
	if h.method, b, err = cutString(b, 1); err != nil {
		return h, nil, err
	}
	if h.Datacenter, b, err = cutString(b, 1); err != nil {
		return h, nil, err
	}
	if h.Token, b, err = cutString(b, 2); err != nil || flags&flagCaller == 0 {
		return h, b, err
	}
	if h.Source, b, err = cutString(b, 1); err != nil {
		return h, nil, err
	}
	h.Note, b, err = cutString(b, 2)
	return h, b, err
}

// cutString returns the string at the start of b, which has a length prefix of lengthBytes bytes, and the remaining bytes.
func cutString(b []byte, lengthBytes int) (string, []byte, error) {
	if len(b) < lengthBytes {
		return "", nil, errTruncatedHeader
	}
	length := int(b[0])
	if lengthBytes == 2 {
		length = int(binary.BigEndian.Uint16(b))
	}
	b = b[lengthBytes:]
	if length > len(b) || length > maxToken {
		return "", nil, errTruncatedHeader
	}
	return string(b[:length]), b[length:], nil
}
