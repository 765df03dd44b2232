package rpc

import (
	"encoding/binary"
	"errors"
	"io"
)

// After the preamble, RPC and transfer connections carry frames in both directions. Numbers are big-endian.
//
//	0        2      3       4                12
//	+--------+------+-------+----------------+----- ... -----+
//	| length | kind | flags | call           | payload       |
//	+--------+------+-------+----------------+----- ... -----+
//
// length is the payload's length; a whole frame is at most 64 KiB. call is the ID that the client assigned, or 0 for frames about
// the connection.
const (
	frameHeaderSize   = 12
	maxFrameSize      = 64 << 10
	maxPayload        = maxFrameSize - frameHeaderSize
	flagMore          = 1 // the message continues in another frame of the same call
	initialReadBuffer = 4 << 10
	readBufferGrowth  = 4 // factor by which the read buffer grows
)

// A kind is a frame type.
type kind byte

const (
	kindHello    kind = iota + 1 // both: protocol versions; the first frame in each direction
	kindCall                     // client: header and arguments of a unary call
	kindStream                   // client: header and arguments of a stream
	kindTransfer                 // client: header and arguments of a transfer
	kindArgs                     // client: more arguments
	kindCancel                   // client: cancel the call
	kindCredit                   // client: extend a stream's window
	kindPing                     // both: keepalive probe
	kindPong                     // both: response to a ping
	kindReply                    // server: the response
	kindItem                     // server: a stream message; both: transfer data
	kindEnd                      // server: the stream is complete; both: the transfer is complete
	kindError                    // server: the call failed
	kindRefuse                   // server: the call was not executed and never will be
	kindGoAway                   // server: send no more requests; client: no more requests follow
)

// A frame is the decoded form of a frame. A payload from frameReader points into its buffer and is valid until the next read.
type frame struct {
	kind    kind
	more    bool
	call    uint64
	payload []byte
}

// appendFrame appends a frame. The payload must be at most maxPayload bytes.
func appendFrame(b []byte, k kind, more bool, call uint64, payload []byte) []byte {
	return append(appendFrameHeader(b, k, more, call, len(payload)), payload...)
}

func appendFrameHeader(b []byte, k kind, more bool, call uint64, length int) []byte {
	var flags byte
	if more {
		flags = flagMore
	}
	b = append(b, byte(length>>8), byte(length), byte(k), flags)
	return binary.BigEndian.AppendUint64(b, call)
}

var (
	errFrame         = errors.New("invalid RPC frame")
	errFrameTooLarge = errors.New("RPC frame exceeds 64 KiB")
)

// A frameReader reads frames through a buffer that grows on demand, up to maxFrameSize.
type frameReader struct {
	src        io.Reader
	buffer     []byte
	start, end int  // bounds of the unconsumed bytes in buffer
	filled     bool // the last read filled the buffer
	onRead     func()
}

func newFrameReader(src io.Reader) *frameReader {
	return &frameReader{src: src, buffer: make([]byte, initialReadBuffer), onRead: func() {}}
}

// next blocks until a frame arrives. It returns io.EOF between frames and io.ErrUnexpectedEOF inside one.
func (r *frameReader) next() (frame, error) {
	if err := r.fill(frameHeaderSize); err != nil {
		return frame{}, err
	}
	b := r.buffer[r.start:]
	length := int(binary.BigEndian.Uint16(b))
	if length > maxPayload {
		return frame{}, errFrameTooLarge
	}
	f := frame{kind: kind(b[2]), more: b[3]&flagMore != 0, call: binary.BigEndian.Uint64(b[4:])}
	if b[3]&^flagMore != 0 {
		return frame{}, errFrame
	}
	if err := r.fill(frameHeaderSize + length); err != nil {
		return frame{}, err
	}
	f.payload = r.buffer[r.start+frameHeaderSize : r.start+frameHeaderSize+length : r.start+frameHeaderSize+length]
	r.start += frameHeaderSize + length
	return f, nil
}

// fill reads until n bytes are buffered.
func (r *frameReader) fill(n int) error {
	for r.end-r.start < n {
		r.makeRoom(n)
		got, err := r.src.Read(r.buffer[r.end:])
		r.end += got
		r.filled = r.end == len(r.buffer)
		if got > 0 {
			r.onRead()
		}
		if err != nil && r.end-r.start < n {
			if errors.Is(err, io.EOF) && r.end > r.start {
				return io.ErrUnexpectedEOF
			}
			return err
		}
	}
	return nil
}

// makeRoom grows or compacts the buffer so that n bytes fit. It also grows a buffer that the last read filled.
func (r *frameReader) makeRoom(n int) {
	size := len(r.buffer)
	if r.filled {
		size = min(size*readBufferGrowth, maxFrameSize)
		r.filled = false
	}
	for size < n {
		size = min(size*readBufferGrowth, maxFrameSize)
	}
	switch {
	case size > len(r.buffer):
		grown := make([]byte, size)
		r.end = copy(grown, r.buffer[r.start:r.end])
		r.start, r.buffer = 0, grown
	case r.start > 0:
		r.end = copy(r.buffer, r.buffer[r.start:r.end])
		r.start = 0
	}
}
