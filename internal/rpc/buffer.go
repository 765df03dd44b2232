package rpc

import (
	"math/bits"
	"sync"
)

// Buffers from 512 bytes to 64 KiB are pooled, by powers of two. A buffer therefore holds at most twice what was asked for.
const minBufferBits, maxBufferBits = 9, 16

var messageBuffers [maxBufferBits - minBufferBits + 1]sync.Pool

// A Buffer is reusable space for one encoded message.
type Buffer struct {
	space []byte
	pool  *sync.Pool
}

// NewBuffer returns a buffer for a message of up to size bytes. It returns nil, which is a valid buffer without space, if that is too
// large to keep.
func NewBuffer(size int) *Buffer {
	class := max(bits.Len(uint(max(size, 1)-1)), minBufferBits)
	if class > maxBufferBits {
		return nil
	}
	pool := &messageBuffers[class-minBufferBits]
	if b, ok := pool.Get().(*Buffer); ok {
		return b
	}
	return &Buffer{make([]byte, 0, 1<<class), pool}
}

// BufferFor returns a buffer for the encoding of v, or nil if its size is unknown.
func BufferFor(v any) *Buffer {
	if sized, ok := v.(interface{ Msgsize() int }); ok {
		return NewBuffer(sized.Msgsize())
	}
	return nil
}

// Space returns an empty slice to append the message to.
func (b *Buffer) Space() []byte {
	if b == nil {
		return nil
	}
	return b.space
}

// Release lets another message use the space. Nothing may refer to it afterwards, including a value that was decoded from it.
func (b *Buffer) Release() {
	if b != nil {
		b.pool.Put(b)
	}
}
