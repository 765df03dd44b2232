package hclparse

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"

	"lictor/internal/foundation/decoding"
	"lictor/internal/foundation/textfile"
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

// decodeJSON is decoding.Unmarshal for text that standardize can repair. A syntax error names its line.
func decodeJSON(text []byte, into any) error {
	if !json.Valid(text) {
		text = repairEnd(standardize(text))
	}
	err := decoding.Unmarshal(text, into)
	if line := textfile.SyntaxErrorLine(text, err); line > 0 {
		return fmt.Errorf("%w (line %d)", err, line)
	}
	return err
}

// standardize repairs the departures from JSON that have only one reading: comments, surplus commas, missing commas in a list
// and tabs in a string. It preserves line numbers. It leaves brackets to repairEnd.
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
	if afterComma && len(open) > 0 { // shows that the file is truncated
		out = append(out, ',')
	}
	return out
}

// repairEnd removes surplus closing brackets and semicolons after the top-level object, or adds its missing closing brace.
// It returns text unchanged if values may have been cut off or the brace could belong elsewhere.
func repairEnd(text []byte) []byte {
	var object json.RawMessage
	d := json.NewDecoder(bytes.NewReader(text))
	if d.Decode(&object) == nil && len(bytes.Trim(text[d.InputOffset():], "}];, \n")) == 0 {
		if bytes.Contains(text[d.InputOffset():], []byte("}")) && hasFieldAfterObject(object) {
			return text
		}
		return object
	}
	// A truncated file ends within a line, or with a comma.
	if closed := append(bytes.Clone(text), '}'); bytes.HasSuffix(text, []byte("\n")) && json.Valid(closed) && endsWithOwnField(text) {
		return closed
	}
	return text
}

// hasFieldAfterObject reports whether a field follows a nested object outside lists. That object's brace may be the surplus one.
func hasFieldAfterObject(text []byte) bool {
	lists := 0
	for len(text) > 0 {
		token := jsonToken.Find(text)
		text = bytes.TrimSpace(text[len(token):])
		switch {
		case token[0] == '[':
			lists++
		case token[0] == ']':
			lists--
		case token[0] == '}' && lists == 0 && bytes.HasPrefix(text, []byte(",")):
			return true
		}
	}
	return false
}

// endsWithOwnField reports whether an object that lacks only its closing brace has a field, and no nested object at its end has
// several. Otherwise the nested object may be the one that lacks the brace.
func endsWithOwnField(text []byte) bool {
	var hasComma []bool // for each unclosed bracket
	certain := false
	for len(text) > 0 {
		token := jsonToken.Find(text)
		text = text[len(token):]
		switch top := len(hasComma) - 1; token[0] {
		case '{', '[':
			hasComma = append(hasComma, false)
		case ':':
			certain = true
		case ',':
			hasComma[top] = true
		case '}':
			certain, hasComma = certain && !hasComma[top], hasComma[:top]
		case ']':
			certain, hasComma = true, hasComma[:top]
		}
	}
	return certain
}
