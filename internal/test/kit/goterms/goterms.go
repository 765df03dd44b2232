// Package goterms finds Go's internals in a message for users.
package goterms

import (
	"regexp"
	"strings"
)

var terms = regexp.MustCompile(strings.Join([]string{
	`\b[a-z][a-z0-9]*\.[A-Z][a-z]\w*`, // a qualified name, such as strconv.ParseInt
	`\bGo (struct|value)\b`, `(?i:unmarshal)`, `\bAlias\b`,
	`interface ?\{`, `\[\]\*?[a-z]`, `\bmap\[`, `\b(bool|u?int(8|16|32|64)?|float(32|64))\b`,
	`(^|\s)time: `, `parsing time`, `illegal base64`, `parse error$`, `index error`, `deadline exceeded`,
	`%!`, // a mistake in a format
}, "|"))

// Find returns the first name of a Go type or function in text, or the first phrase of a library that stands for one. It returns "" if
// there is none.
func Find(text string) string { return terms.FindString(text) }
