// Package inputlimit bounds input that is small on the wire but large once it is decoded, compiled or indented.
//
// The checks are for new requests only. Raft commands, replicated rows and stored data were accepted by an earlier
// release and must still load.
package inputlimit

import (
	"fmt"
	"io"
)

// The limits of a JSON document.
const (
	// MaxDepth limits how deeply objects and arrays are nested.
	MaxDepth = 64
	// MaxElements limits the elements of all arrays together. An element of two bytes may decode to a whole struct.
	MaxElements = 1 << 17
)

var (
	errTooDeep = fmt.Errorf("JSON is nested more than %d levels deep", MaxDepth)
	errTooMany = fmt.Errorf("JSON has more than %d array elements", MaxElements)
)

// CheckJSON returns an error if text exceeds MaxDepth or MaxElements. It does not report syntax errors.
func CheckJSON(text []byte) error {
	_, err := new(jsonScanner).scan(text)
	return err
}

// A JSONReader passes on From up to the byte at which CheckJSON fails, and then returns that error.
type JSONReader struct {
	From io.Reader

	scanner jsonScanner
	err     error
}

// Read implements io.Reader.
func (r *JSONReader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	n, err := r.From.Read(p)
	if n, r.err = r.scanner.scan(p[:n]); r.err != nil {
		return n, r.err
	}
	return n, err
}

// A jsonScanner counts the nesting and array elements of a document that arrives in pieces.
type jsonScanner struct {
	quotes   quoteTracker
	depth    int
	inArray  [MaxDepth + 1]bool // by depth
	previous byte               // the last byte outside strings that is not whitespace
	elements int
}

// scan returns how many bytes of the next piece are within the limits.
func (s *jsonScanner) scan(piece []byte) (int, error) {
	for i, c := range piece {
		if s.quotes.inside(c) || c <= ' ' {
			continue
		}
		if s.inArray[s.depth] && (s.previous == '[' || s.previous == ',') && c != ']' {
			if s.elements++; s.elements > MaxElements {
				return i, errTooMany
			}
		}
		switch s.previous = c; c {
		case '[', '{':
			if s.depth == MaxDepth {
				return i, errTooDeep
			}
			s.depth++
			s.inArray[s.depth] = c == '['
		case ']', '}':
			s.depth = max(s.depth-1, 0)
		}
	}
	return len(piece), nil
}

// A quoteTracker finds the strings of a JSON document.
type quoteTracker struct{ open, escaped bool }

// inside consumes the next byte and reports whether it belongs to a string that an earlier byte opened.
func (q *quoteTracker) inside(c byte) bool {
	wasOpen := q.open
	switch {
	case q.escaped:
		q.escaped = false
	case c == '\\':
		q.escaped = q.open
	case c == '"':
		q.open = !q.open
	}
	return wasOpen
}
