package textfile

import (
	"bytes"
	"regexp"
)

var (
	crlf = regexp.MustCompile(`\r+\n`)

	// quotedOrCR matches a string, a comment or a carriage return. A quote within a comment starts no string. The closing
	// characters are optional, which keeps scanning linear.
	quotedOrCR = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"?|(?:#|//)[^\r\n]*|/\*(?s:.*?)(?:\*/|$)|\r`)
)

// LineFeeds converts CRLF and a bare carriage return to LF, because HCL ends a comment only there. A carriage return within
// quotes stays: a template that fills in a value from a Windows file leaves one, and a line feed would be a syntax error.
func LineFeeds(text []byte) []byte {
	cr, lf := []byte("\r"), []byte("\n")
	if bytes.Contains(text, cr) {
		text = crlf.ReplaceAllLiteral(text, lf)
	}
	if !bytes.Contains(text, cr) {
		return text
	}
	return quotedOrCR.ReplaceAllFunc(text, func(token []byte) []byte {
		if token[0] == '"' {
			return token
		}
		return bytes.ReplaceAll(token, cr, lf)
	})
}
