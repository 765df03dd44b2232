package cli

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/aymanbagabas/go-udiff"
)

// Diff returns a unified diff that is safe for a terminal, or one line if a value is binary. It returns "" for equal values.
func Diff(fromLabel, toLabel string, from, to []byte) string {
	switch {
	case bytes.Equal(from, to):
		return ""
	case IsBinary(from) || IsBinary(to):
		return fmt.Sprintf("Binary values %s and %s differ\n", fromLabel, toLabel)
	}
	return printableLines(udiff.Unified(fromLabel, toLabel, string(from), string(to)))
}

// IsBinary reports whether a value is anything but text in UTF-8.
func IsBinary(value []byte) bool { return !utf8.Valid(value) || bytes.IndexByte(value, 0) >= 0 }

// printableLines replaces the characters that could control a terminal. Newlines and tabs stay, so that a diff remains a patch.
func printableLines(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' || unicode.IsGraphic(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
