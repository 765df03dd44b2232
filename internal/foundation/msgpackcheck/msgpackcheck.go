// Package msgpackcheck checks the declared lengths in untrusted MessagePack before it is decoded.
//
// Decoders allocate for the length that a string, array or map declares, so five bytes can cost gigabytes. In a value that passes
// the check, every declared byte and element is present, and the decoder's allocations are proportional to the input.
package msgpackcheck

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
)

// ErrMalformed means that a value is incomplete or contains a byte that MessagePack does not define.
var ErrMalformed = errors.New("message is truncated or is not MessagePack")

// ErrTooLarge is wrapped by the error of Read for a message over its limit.
var ErrTooLarge = errors.New("message exceeds the limit")

// A DepthError is the value of Limits.Depth that a message exceeded.
type DepthError int

func (e DepthError) Error() string {
	return fmt.Sprintf("message is nested more than %d levels deep", int(e))
}

// An ElementsError is the value of Limits.Elements that a message exceeded.
type ElementsError int

func (e ElementsError) Error() string {
	return fmt.Sprintf("message has more than %d elements", int(e))
}

// Limits restricts the shape of a message. A zero field means no limit.
type Limits struct {
	Depth    int // levels of nested, non-empty arrays and maps
	Elements int // array elements, map keys and map values in total
}

// First checks that b starts with a complete value, and returns the bytes after it.
func First(b []byte) (rest []byte, err error) {
	c := checker{}
	return c.skip(b)
}

// All checks that b consists of zero or more complete values that together stay within limits.
func All(b []byte, limits Limits) (err error) {
	c := checker{limits: limits}
	for len(b) > 0 && err == nil {
		b, err = c.skip(b)
	}
	return err
}

// A checker counts elements across consecutive values.
type checker struct {
	limits   Limits
	elements int64
}

// skip checks the first value in b and returns the bytes after it. It does not recurse, so nesting cannot exhaust the stack.
func (c *checker) skip(b []byte) ([]byte, error) {
	// For each enclosing container, open holds the value of pending at which that container is complete.
	open := make([]int64, 0, 8)
	for pending := int64(1); pending > 0; {
		size, elements, ok := parseHeader(b)
		if !ok || size > int64(len(b)) || elements > int64(len(b)) {
			return nil, ErrMalformed
		}
		b = b[size:]
		pending--
		if elements == 0 {
			for len(open) > 0 && open[len(open)-1] == pending {
				open = open[:len(open)-1]
			}
			continue
		}
		if c.elements += elements; c.limits.Elements > 0 && c.elements > int64(c.limits.Elements) {
			return nil, ElementsError(c.limits.Elements)
		}
		if c.limits.Depth > 0 {
			if open = append(open, pending); len(open) > c.limits.Depth {
				return nil, DepthError(c.limits.Depth)
			}
		}
		pending += elements
	}
	return b, nil
}

// Read returns the bytes of the next value in r, which may be at most maxBytes long. It allocates only as data arrives, and never
// waits for bytes beyond the value.
func Read(r *bufio.Reader, maxBytes int) ([]byte, error) {
	const chunk = 4 << 10
	data := make([]byte, 0, min(r.Buffered(), maxBytes))
	for pending := int64(1); pending > 0; pending-- {
		size, elements, err := peekHeader(r)
		if err != nil {
			return nil, err
		}
		if size > int64(maxBytes-len(data)) || elements > int64(maxBytes)-pending {
			return nil, fmt.Errorf("%w of %d bytes", ErrTooLarge, maxBytes)
		}
		pending += elements
		for ; size > 0; size -= chunk {
			start, n := len(data), int(min(size, chunk))
			data = slices.Grow(data, n)[:start+n]
			if _, err := io.ReadFull(r, data[start:]); err != nil {
				return nil, err
			}
		}
	}
	return data, nil
}

// peekHeader parses the next header in r without consuming it or waiting for bytes beyond it.
func peekHeader(r *bufio.Reader) (size, elements int64, err error) {
	for n := 1; n <= maxHeaderSize; n++ {
		header, err := r.Peek(n)
		if err != nil {
			return 0, 0, err
		}
		if size, elements, ok := parseHeader(header); ok {
			return size, elements, nil
		}
	}
	return 0, 0, ErrMalformed
}
