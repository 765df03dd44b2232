package msgpackcheck

import (
	"bufio"
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/tinylib/msgp/msgp"
)

func TestAll(t *testing.T) {
	limits := Limits{Depth: 2, Elements: 6}
	for data, want := range map[string]error{
		"":                                 nil,
		"\x00\xc0":                         nil,
		"\x93\x91\x00\x91\x00\x91\x90":     nil, // siblings and empty containers add no depth
		"\x91\x91\x00\x91\x91\x00":         nil,
		"\x91\x91\x91\x00":                 DepthError(2),
		"\x92\x00\x81\x00\x91\x00":         DepthError(2),
		"\x93\x00\x00\x00\x82\x00\x00\x01": ElementsError(6), // the limit spans consecutive values
		"\xc1":                             ErrMalformed,
		"\x00\x92\x00":                     ErrMalformed,
		"\xdd\xff":                         ErrMalformed,
		"\xdf\xff\xff\xff\xff":             ErrMalformed,
		"\xc9\xff\xff\xff\xff\x00":         ErrMalformed,
	} {
		if err := All([]byte(data), limits); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", data, err, want)
		}
	}
}

func TestReadLimit(t *testing.T) {
	value := "\x92\x00\xda\x27\x10" + strings.Repeat("x", 10_000)
	if got, err := Read(bufio.NewReader(strings.NewReader(value+"\xc1")), len(value)); err != nil || string(got) != value {
		t.Errorf("at the limit: %d bytes, %v", len(got), err)
	}
	for _, data := range []string{value, "\xdd\x7f\xff\xff\xff"} {
		if _, err := Read(bufio.NewReader(strings.NewReader(data)), len(value)-1); err == nil || !strings.Contains(err.Error(), "exceeds the limit") {
			t.Errorf("%.8q: got %v, want a limit error", data, err)
		}
	}
}

// reference measures the first value in b recursively, with the msgp library.
func reference(b []byte) (rest []byte, depth, elements int, err error) {
	var n uint32
	perEntry := 1
	switch msgp.NextType(b) {
	case msgp.MapType:
		n, b, err = msgp.ReadMapHeaderBytes(b)
		perEntry = 2
	case msgp.ArrayType:
		n, b, err = msgp.ReadArrayHeaderBytes(b)
	default:
		b, err = msgp.Skip(b)
	}
	for i := int64(0); i < int64(n)*int64(perEntry) && err == nil; i++ {
		var d, e int
		b, d, e, err = reference(b)
		depth, elements = max(depth, d+1), elements+e+1
	}
	return b, depth, elements, err
}

// FuzzCheck compares First, Read and the limits of All with an independent parser.
func FuzzCheck(f *testing.F) {
	for typeByte := range 256 {
		for _, length := range []string{"", "\x02", "\x00\x02", "\x00\x00\x00\x02", "\xff\xff\xff\xff"} {
			f.Add([]byte(string([]byte{byte(typeByte)}) + length + strings.Repeat("\x00", 32)))
		}
	}
	f.Add([]byte("\x82\xa1a\x92\x91\x01\x90\xa1b\x81\xa1c\xc4\x01x"))
	f.Fuzz(func(t *testing.T, b []byte) {
		wantRest, depth, elements, wantErr := reference(b)
		rest, err := First(b)
		value, readErr := Read(bufio.NewReader(iotest.OneByteReader(bytes.NewReader(b))), len(b))
		if (err == nil) != (wantErr == nil) || (readErr == nil) != (wantErr == nil) {
			t.Fatalf("First: %v; Read: %v; reference: %v", err, readErr, wantErr)
		}
		if wantErr != nil {
			if All(b, Limits{}) == nil && len(b) > 0 {
				t.Error("All accepted a malformed value")
			}
			return
		}
		if len(rest) != len(wantRest) || !bytes.Equal(value, b[:len(b)-len(wantRest)]) {
			t.Fatalf("First left %d bytes and Read returned %d, want %d left of %d", len(rest), len(value), len(wantRest), len(b))
		}
		if err := All(value, Limits{depth, elements}); err != nil {
			t.Errorf("at depth %d with %d elements: %v", depth, elements, err)
		}
		if err := All(value, Limits{Depth: depth - 1}); depth > 1 && !errors.Is(err, DepthError(depth-1)) {
			t.Errorf("one level over the limit: %v", err)
		}
		if err := All(value, Limits{Elements: elements - 1}); elements > 1 && !errors.Is(err, ElementsError(elements-1)) {
			t.Errorf("one element over the limit: %v", err)
		}
	})
}
