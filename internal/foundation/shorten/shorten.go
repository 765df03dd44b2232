// Package shorten limits the length of a text in bytes. Replicated commands use it, so its results must not change.
package shorten

import "strings"

// Text returns text itself if it has at most limit bytes. Otherwise it returns the first limit bytes without any invalid UTF-8,
// such as a character that was cut in two.
func Text(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "")
}

// WithEllipsis is Text, followed by "..." if anything was cut.
func WithEllipsis(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return Text(text, limit) + "..."
}
