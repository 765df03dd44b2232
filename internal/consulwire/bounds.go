package consulwire

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"

	"lictor/internal/rpc"
)

const (
	maxDepth = 64
	// maxElements bounds decoding: an element of one byte may become a whole struct.
	maxElements = 1 << 18
)

var (
	errMalformed = errors.New("message is truncated or is not MessagePack")
	errTooDeep   = fmt.Errorf("message is nested more than %d levels deep", maxDepth)
	errTooMany   = fmt.Errorf("message has more than %d elements", maxElements)
)

// checkValues verifies that data consists of complete MessagePack values within maxDepth and maxElements.
func checkValues(data []byte) error {
	var missing [maxDepth + 1]int // elements still expected at each depth
	depth, total := 0, 0
	for len(data) > 0 {
		size, elements, ok := rpc.MeasureValue(data)
		if !ok || size < 1 || size > len(data) || elements < 0 || elements > len(data) {
			return errMalformed
		}
		if total += elements; total > maxElements {
			return errTooMany
		}
		data = data[size:]
		missing[depth]--
		if elements > 0 {
			if depth++; depth > maxDepth {
				return errTooDeep
			}
			missing[depth] = elements
		}
		for depth > 0 && missing[depth] == 0 {
			depth--
		}
	}
	if depth > 0 {
		return errMalformed
	}
	return nil
}

// ReadValue returns the bytes of the next MessagePack value, at most limit. It allocates only as data arrives.
func ReadValue(r *bufio.Reader, limit int) ([]byte, error) {
	const chunk = 4 << 10
	data := make([]byte, 0, min(r.Buffered(), limit))
	for missing := 1; missing > 0; missing-- {
		size, elements, err := peekValue(r)
		if err != nil {
			return nil, err
		}
		if size > limit-len(data) || elements > limit-missing {
			return nil, fmt.Errorf("message exceeds the limit of %d bytes", limit)
		}
		missing += elements
		for ; size > 0; size -= chunk {
			start, n := len(data), min(size, chunk)
			data = slices.Grow(data, n)[:start+n]
			if _, err := io.ReadFull(r, data[start:]); err != nil {
				return nil, err
			}
		}
	}
	return data, nil
}

// peekValue measures the next value without waiting for bytes beyond its header.
func peekValue(r *bufio.Reader) (size, elements int, err error) {
	for n := 1; n <= 5; n++ {
		header, err := r.Peek(n)
		if err != nil {
			return 0, 0, err
		}
		if size, elements, ok := rpc.MeasureValue(header); ok && size > 0 && elements >= 0 {
			return size, elements, nil
		}
	}
	return 0, 0, errMalformed
}
