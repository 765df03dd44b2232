package authz

import (
	"fmt"
	"net/url"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"lictor/internal/mesh/configentry"
)

// Regular expressions for parts of a normalized path, which is ASCII.
const (
	semicolon  = `(?i:;|%3b)`
	parameters = `(?:` + semicolon + `[^/]*)?` // Tomcat drops these from a segment
)

// slashPattern matches what an application may take for a slash.
func slashPattern(n configentry.Normalization) string {
	if n.PathWithEscapedSlashesAction == "KEEP_UNCHANGED" {
		return "/"
	}
	return `(?i:/|%2f|%5c)`
}

// HiddenDotSegments returns a regular expression for the paths with a "." or ".." segment that Envoy's normalization does not resolve,
// such as /public/..%2Fadmin. It returns "" if the mesh entry turns normalization off.
func HiddenDotSegments(n configentry.Normalization) string {
	if n.InsecureDisablePathNormalization {
		return ""
	}
	slash := slashPattern(n)
	return `.*` + slash + `\.\.?(?:(?:` + semicolon + `|` + slash + `).*)?`
}

// everySpelling returns a regular expression for the path criterion of h, in whose literal text each slash may be repeated, each
// character escaped, and each segment followed by parameters.
func everySpelling(h *configentry.HTTPPermission, slash string) string {
	switch {
	case h.PathExact != "":
		return spellLiteral(h.PathExact, slash) + parameters
	case h.PathPrefix != "":
		return spellLiteral(h.PathPrefix, slash) + ".*"
	}
	tree, err := syntax.Parse(h.PathRegex, syntax.Perl)
	if err != nil {
		return h.PathRegex // Policy.enforceable reports it
	}
	return "(?:" + spellRegex(tree, slash).String() + ")" + parameters
}

// spellRegex applies spellLiteral to the literal text in a syntax tree, which it modifies.
func spellRegex(node *syntax.Regexp, slash string) *syntax.Regexp {
	switch node.Op {
	case syntax.OpLiteral:
		if spelled, err := syntax.Parse(spellLiteral(string(node.Rune), slash), syntax.Perl|node.Flags&syntax.FoldCase); err == nil {
			return spelled
		}
	case syntax.OpCharClass:
		return asciiClass(node)
	case syntax.OpEndText: // the last segment's parameters precede it
		if spelled, err := syntax.Parse(parameters+`\z`, syntax.Perl); err == nil {
			return spelled
		}
	}
	for i, sub := range node.Sub {
		node.Sub[i] = spellRegex(sub, slash)
	}
	return node
}

// asciiClass removes what no normalized path has from a character class. Go would print a class such as \pL with escapes above \x{FF},
// which Envoy 1.40 rejects.
func asciiClass(class *syntax.Regexp) *syntax.Regexp {
	var ranges []rune
	for bounds := range slices.Chunk(class.Rune, 2) {
		if bounds[0] <= unicode.MaxASCII {
			ranges = append(ranges, bounds[0], min(bounds[1], unicode.MaxASCII))
		}
	}
	if len(ranges) == 0 { // an empty class is printed with such an escape too
		ranges = []rune{0, 0}
	}
	return &syntax.Regexp{Op: syntax.OpCharClass, Rune: ranges}
}

// escapeOrCharacter splits the text of a path.
var escapeOrCharacter = regexp.MustCompile(`%[[:xdigit:]]{2}|(?s:.)`)

func spellLiteral(text, slash string) string {
	return escapeOrCharacter.ReplaceAllStringFunc(text, func(part string) string {
		if part == "/" {
			return `(?:` + parameters + slash + `)+`
		}
		if part[0] != '%' || len(part) == 1 {
			return spellCharacter(part)
		}
		code, _ := strconv.ParseUint(part[1:], 16, 8) // the expression has checked the digits
		if decoded := string(rune(code)); code <= unicode.MaxASCII && hasTwoSpellings(decoded) {
			return spellCharacter(decoded)
		}
		return `(?i:` + part + `)` // a rule against %2F or %2e must not match every slash or dot
	})
}

func spellCharacter(c string) string {
	if !hasTwoSpellings(c) {
		return regexp.QuoteMeta(c)
	}
	var escaped strings.Builder
	for _, b := range []byte(c) {
		fmt.Fprintf(&escaped, "%%%02x", b)
	}
	if c[0] > unicode.MaxASCII {
		return `(?i:` + escaped.String() + `)`
	}
	return `(?:` + regexp.QuoteMeta(c) + `|(?i:` + escaped.String() + `))`
}

// hasTwoSpellings reports whether a character and its escape both survive Envoy's normalization, and mean the same to an application.
func hasTwoSpellings(c string) bool {
	return !strings.Contains(unreserved+`/\%`, c)
}

// unreserved has the characters whose escapes Envoy's normalization decodes.
const unreserved = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~"

// DecodeUnreserved decodes the escapes in a path that Envoy decodes in a request, so that the two can match.
func DecodeUnreserved(n configentry.Normalization, path string) string {
	if n.InsecureDisablePathNormalization {
		return path
	}
	return escapeOrCharacter.ReplaceAllStringFunc(path, func(part string) string {
		decoded, err := url.PathUnescape(part)
		if err != nil || !strings.Contains(unreserved, decoded) {
			return part
		}
		return decoded
	})
}
