package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"lictor/internal/foundation/decoding"
)

// ParseJSON is decoding.Unmarshal with the line number in its error, if text has several lines. It refuses invalid UTF-8.
func ParseJSON(text []byte, into any) error {
	if err := CheckUTF8(text); err != nil {
		return err
	}
	err := decoding.Unmarshal(text, into)
	if line := SyntaxErrorLine(text, err); line > 0 && bytes.Contains(bytes.TrimSpace(text), []byte("\n")) {
		return fmt.Errorf("%w (line %d)", err, line)
	}
	return err
}

// SyntaxErrorLine returns the line of a syntax error that json.Unmarshal returned for text, and 0 for any other error.
func SyntaxErrorLine(text []byte, err error) int {
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return 0
	}
	return 1 + bytes.Count(text[:max(0, min(int(syntax.Offset), len(text))-1)], []byte("\n"))
}
