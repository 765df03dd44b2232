// Package re2 checks regular expressions against the syntax of RE2, which Envoy uses. The agent and the built-in proxy share it,
// so that a rule is valid for both kinds of proxy or for neither.
package re2

import (
	"fmt"
	"regexp/syntax"
	"strings"
	"unicode"
)

// Check accepts the patterns that RE2 compiles. Go has the same syntax, but more names for Unicode classes.
func Check(pattern string) error {
	if _, err := syntax.Parse(pattern, syntax.Perl); err != nil { // compiling finds no further errors
		return err
	}
	for rest := pattern; ; {
		var escaped bool
		if _, rest, escaped = strings.Cut(rest, `\`); !escaped {
			return nil
		}
		kind := rest[0] // the pattern is valid, so its escapes are complete
		switch rest = rest[1:]; kind {
		case 'Q':
			_, rest, _ = strings.Cut(rest, `\E`)
		case 'p', 'P':
			name := rest[:1]
			if name == "{" {
				name, _, _ = strings.Cut(rest[1:], "}")
			}
			if !isClass(strings.TrimPrefix(name, "^")) {
				return fmt.Errorf(`RE2 has no Unicode class %q: use a short category name or a script, such as \p{L} or \p{Greek}`, name)
			}
		}
	}
}

func isClass(name string) bool {
	return name == "Any" || unicode.Scripts[name] != nil || (unicode.Categories[name] != nil && name != "Cn" && name != "LC")
}
