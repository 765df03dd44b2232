// Package timeouts rewords the timeout errors of Go's libraries for users.
package timeouts

import (
	"regexp"
	"strings"
)

// libraryText matches the texts of the packages context, net/http and rate.
var libraryText = regexp.MustCompile(`(context deadline exceeded|net/http: request canceled[a-z ]*|i/o timeout) \(Client\.Timeout [^)]*\)` +
	`|context deadline exceeded|rate: Wait\(n=\d+\) would exceed context deadline`)

// Reword returns the text of an error with "timed out" in place of a library's words for it. It works on text, because an error that
// has crossed an RPC or an HTTP response has no type.
func Reword(text string) string {
	if !strings.Contains(text, "deadline") && !strings.Contains(text, "Timeout") { // refusals must stay cheap under overload
		return text
	}
	return libraryText.ReplaceAllLiteralString(text, "timed out")
}
