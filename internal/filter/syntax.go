package filter

import (
	"errors"
	"regexp"
	"strings"

	"github.com/hashicorp/go-bexpr/grammar"
)

var (
	// extensions finds quoted strings and, outside them, syntax that Consul lacks: a slash in a name, a numeric index
	// and "is nil".
	extensions = regexp.MustCompile(`"[^"]*"?|` + "`[^`]*`?" + `|/|[a-zA-Z\]]\w*\.\d|\bis\s+(not\s+)?nil`)

	// quantifier finds the first word of an "any" or "all" expression, which Consul also lacks.
	quantifier = regexp.MustCompile(`^(\s*)(any|all)\b`)

	// hideExtensions removes all that syntax from the expected tokens that an error lists.
	hideExtensions = strings.NewReplacer(`"all", "any", `, "", `, "nil"`, "", "[0-9] or [a-zA-Z]", "[a-zA-Z]", "_/]", "_]")
)

// parseMatch parses one match. It accepts only the syntax that Consul accepts.
func parseMatch(text string) (match, error) {
	text = extensions.ReplaceAllStringFunc(text, maskExtension)
	parsed, err := grammar.Parse("", []byte(text))
	m, ok := parsed.(*grammar.MatchExpression)
	if !ok && quantifier.MatchString(text) { // report the error that any other first word would cause
		_, err = grammar.Parse("", []byte(quantifier.ReplaceAllString(text, "${1}xxx")))
	}
	switch {
	case err != nil:
		return match{}, errors.New(hideExtensions.Replace(err.Error()))
	case !ok:
		return match{}, errors.New("expected a single match")
	case m.Operator == grammar.MatchContains:
		m.Operator = grammar.MatchIn
	case m.Operator == grammar.MatchNotContains:
		m.Operator = grammar.MatchNotIn
	}
	return match{m}, nil
}

// maskExtension rewrites text that extensions found. It preserves the length, and thus the positions in errors.
func maskExtension(text string) string {
	if text[0] != '"' && text[0] != '`' {
		return text[:len(text)-1] + "#" // causes a syntax error
	}
	// In double quotes, go-bexpr would take "/api" for a JSON Pointer and compare with "api".
	if inner, closed := strings.CutSuffix(text[1:], `"`); closed && text[0] == '"' && !strings.ContainsAny(inner, "\\`\r\n") {
		return "`" + inner + "`"
	}
	return text
}
