package cli

import (
	"strings"
	"unicode"
)

// Printable replaces the characters that a terminal would interpret, so that text from other users stays one line of text.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsPrint(r):
			return r
		case r == '\t':
			return ' '
		}
		return unicode.ReplacementChar
	}, text)
}
