package inputlimit

import (
	"bytes"
	"encoding/json"
)

const indent = "    "

// Indent returns JSON indented by four spaces a level. Indentation grows with the square of the nesting depth, so text
// is returned unchanged if it would grow by more than 4 MiB plus four times its size. So is invalid JSON.
func Indent(text []byte) []byte {
	var out bytes.Buffer
	if !indentationFits(text, 4<<20+4*int64(len(text))) || json.Indent(&out, text, "", indent) != nil {
		return text
	}
	return out.Bytes()
}

// indentationFits reports whether the line breaks and indentation of text take at most limit bytes.
func indentationFits(text []byte, limit int64) bool {
	var quotes quoteTracker
	depth := 0
	for _, c := range text {
		if quotes.inside(c) {
			continue
		}
		switch c {
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		case ',':
		default:
			continue
		}
		if limit -= int64(1 + depth*len(indent)); limit < 0 {
			return false
		}
	}
	return true
}
