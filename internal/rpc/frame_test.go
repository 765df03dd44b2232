package rpc

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"
)

// Frames decode the same however the reads are split.
func TestFrameReader(t *testing.T) {
	lengths := []int{0, 1, 4084, 4085, 10, 0, 65_524, 20_000, 5, 65_523, 65_524, 65_524, 3}
	var data []byte
	for i, n := range lengths {
		data = appendFrame(data, kind(i+1), i%2 == 0, uint64(i)<<40, bytes.Repeat([]byte{byte(i)}, n))
	}
	for name, src := range map[string]io.Reader{
		"one read": bytes.NewReader(data), "byte by byte": iotest.OneByteReader(bytes.NewReader(data)),
		"in halves": iotest.HalfReader(bytes.NewReader(data)), "EOF with data": iotest.DataErrReader(bytes.NewReader(data)),
	} {
		r := newFrameReader(src)
		for i, n := range lengths {
			f, err := r.next()
			if err != nil || f.kind != kind(i+1) || f.more != (i%2 == 0) || f.call != uint64(i)<<40 || !bytes.Equal(f.payload, bytes.Repeat([]byte{byte(i)}, n)) {
				t.Fatalf("%s: frame %d: kind %d, %d bytes, %v", name, i, f.kind, len(f.payload), err)
			}
		}
		if _, err := r.next(); err == nil || !errors.Is(err, io.EOF) {
			t.Errorf("%s: got %v, want EOF", name, err)
		}
		if len(r.buffer) > maxFrameSize {
			t.Errorf("%s: a buffer of %d bytes", name, len(r.buffer))
		}
	}
	for n := range 20 {
		r := newFrameReader(bytes.NewReader(appendFrame(nil, kindCall, false, 1, make([]byte, 20))[:n]))
		if _, err := r.next(); n > 0 && !errors.Is(err, io.ErrUnexpectedEOF) || n == 0 && !errors.Is(err, io.EOF) {
			t.Errorf("truncated after %d bytes: %v", n, err)
		}
	}
}
