package hclparse

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"

	"lictor/internal/textfile"
)

const spaceOrComment = `\s+|(?:#|//)[^\n]*|/\*(?s:.*?)\*/`

// jsonToken matches the next token of any text. Its group is set for white space and comments. An unterminated string or
// comment is one token, which keeps scanning linear.
var jsonToken = regexp.MustCompile(`^(?:(` + spaceOrComment + `)|/\*(?s:.*)|"(?:[^"\\\n]|\\.)*"?|[\w.+-]+|(?s:.))`)

// isJSON reports whether text starts with an object. HCL never does.
func isJSON(text []byte) bool {
	for text = bytes.TrimSpace(text); len(text) > 0; {
		ignored := jsonToken.FindSubmatch(text)[1]
		if ignored == nil {
			return text[0] == '{'
		}
		text = text[len(ignored):]
	}
	return false
}

// decodeJSON is json.Unmarshal for text that standardize can repair. A syntax error names its line.
func decodeJSON(text []byte, into any) error {
	if !json.Valid(text) {
		text = standardize(text)
	}
	err := json.Unmarshal(text, into)
	if line := textfile.SyntaxErrorLine(text, err); line > 0 {
		return fmt.Errorf("%w (line %d)", err, line)
	}
	return err
}

// standardize repairs the departures from JSON that have only one reading: comments, surplus commas, missing commas in a list
// and tabs in a string. It preserves line numbers. It never repairs brackets, because their intended position is unknown.
func standardize(text []byte) []byte {
	var out, open []byte // open is the stack of unclosed brackets
	var afterValue, afterComma bool
	for len(text) > 0 {
		match := jsonToken.FindSubmatch(text)
		token := match[0]
		text = text[len(token):]
		switch first := token[0]; {
		case match[1] != nil:
			out = append(append(out, ' '), bytes.Repeat([]byte("\n"), bytes.Count(token, []byte("\n")))...)
			continue
		case first == ',':
			afterComma = true
			continue
		case first == '}' || first == ']':
			open, afterValue = open[:max(0, len(open)-1)], true
		default:
			if afterValue && (afterComma || bytes.HasSuffix(open, []byte("["))) {
				out = append(out, ',')
			}
			if afterValue = first != ':'; first == '{' || first == '[' {
				open, afterValue = append(open, first), false
			}
		}
		out, afterComma = append(out, bytes.ReplaceAll(token, []byte("\t"), []byte(`\t`))...), false
	}
	return out
}
