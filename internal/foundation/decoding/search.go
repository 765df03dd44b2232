package decoding

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strconv"

	"lictor/internal/foundation/shorten"
)

const (
	// maxSearchBytes limits the text that a search decodes. It is small, because a request without a token can cause a search.
	maxSearchBytes = 64 << 10
	// attemptBytes is charged for each decoding in addition to its text, which limits their number.
	attemptBytes = 256
	// maxQuoted limits each key, number and path of encoding/json in an error, in bytes.
	maxQuoted = 64
)

// A search finds the value that a decoder refuses, by decoding each member of an object or array without the others.
//
// The errors of encoding/json serve only if it gives up: they spell a path with Go's names, differ between its releases, and have no
// path at all for a type that decodes itself.
type search struct {
	unmarshal func([]byte, any) error
	target    reflect.Type
	budget    int // bytes

	value          json.RawMessage // the smallest refused value so far
	err            error           // the error for value
	path           string          // of value, as the input spells it
	prefix, suffix string          // the JSON that puts a value at that path
	gaveUp         bool            // the cause is somewhere within value
}

// try decodes a document that has only the given value, at the current path.
func (s *search) try(value string) error {
	text := s.prefix + value + s.suffix
	s.budget -= len(text) + attemptBytes
	return s.unmarshal([]byte(text), reflect.New(s.target).Interface())
}

// narrow descends to the innermost value that is refused.
func (s *search) narrow() {
	for s.descend() {
	}
}

// descend moves to the first refused member of the value, and reports whether there is one.
func (s *search) descend() bool {
	kind := kindOf(s.value)
	brackets, hasMembers := map[string]string{"object": "{}", "array": "[]"}[kind]
	if !hasMembers || s.try(brackets) != nil {
		return false
	}
	d := json.NewDecoder(bytes.NewReader(s.value))
	_, _ = d.Token() // the opening bracket; the value is valid JSON
	for i := 0; d.More() && s.budget > 0; i++ {
		opening, step := "[", fmt.Sprintf("[%d]", i)
		if kind == "object" {
			token, _ := d.Token()
			key, _ := token.(string)
			quoted, _ := json.Marshal(key)
			opening, step = "{"+string(quoted)+":", s.stepTo(key)
		}
		var member json.RawMessage
		if d.Decode(&member) != nil {
			return false
		}
		if len(opening)+len(member) > s.budget {
			s.budget -= attemptBytes
			continue
		}
		if err := s.try(opening + string(member) + brackets[1:]); err != nil {
			s.value, s.err = member, err
			s.path += step
			s.prefix, s.suffix = s.prefix+opening, brackets[1:]+s.suffix
			return true
		}
	}
	s.gaveUp = true
	return false
}

var plainKey = regexp.MustCompile(`^[\w*-]+$`)

// stepTo returns the part of a path that selects a key of the current value.
func (s *search) stepTo(key string) string {
	key = shorten.WithEllipsis(key, maxQuoted)
	switch {
	case !plainKey.MatchString(key):
		return "[" + strconv.Quote(key) + "]"
	case s.path == "":
		return key
	}
	return "." + key
}
