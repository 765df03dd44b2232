package preparedquery

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// maxDepth limits the nesting of a template's expressions.
const maxDepth = 64

// A scope holds the variables of a template.
type scope struct {
	full, prefix, suffix string
	segment              string
	matches              []string
	remaining            int  // bytes that expressions may still produce
	usedConditions       bool // an expression has a condition, an operator or a literal
}

// basicExpression matches the expressions that need no server feature, from after ${. It must never change: see Set.Conditions.
var basicExpression = regexp.MustCompile(`^ *(name\.(full|prefix|suffix)|agent\.segment|match *\( *[0-9]+ *\)) *\}$`)

// interpolate replaces each ${expression} in text. $${ is the escape for a literal ${.
func (s *scope) interpolate(text string) (string, error) {
	if !strings.Contains(text, "${") {
		return text, nil
	}
	p := parser{scope: s, text: text}
	var b strings.Builder
	for p.pos < len(text) {
		if err := p.copyNext(&b); err != nil {
			return "", err
		}
	}
	return b.String(), nil
}

// A parser evaluates expressions while it reads them. The grammar is a subset of the HashiCorp Interpolation Language:
//
//	expression = or [ "?" expression ":" expression ]
//	or         = and { "||" and }
//	and        = equality { "&&" equality }
//	equality   = order { ( "==" | "!=" ) order }
//	order      = term { ( "<" | "<=" | ">" | ">=" ) term }
//	term       = "!" term | "(" expression ")" | "match(" expression ")" | variable | string | integer | "true" | "false"
type parser struct {
	*scope
	text    string
	pos     int
	depth   int
	skipped bool // the current operand does not decide the result, so values of the wrong type are no error
}

// copyNext appends the next byte, escape or interpolated expression to b.
func (p *parser) copyNext(b *strings.Builder) error {
	switch {
	case p.consume("$${"):
		b.WriteString("${")
	case p.consume("${"):
		begin := p.pos
		v, err := p.enclosed("}")
		if err != nil {
			return err
		}
		p.usedConditions = p.usedConditions || !basicExpression.MatchString(p.text[begin:p.pos])
		p.remaining -= len(v.text)
		if p.remaining < 0 {
			return fmt.Errorf("template expands to more than %d bytes", maxRendered)
		}
		b.WriteString(v.text)
	default:
		b.WriteByte(p.text[p.pos])
		p.pos++
	}
	return nil
}

// enclosed reads an expression and the token that ends it.
func (p *parser) enclosed(end string) (value, error) {
	v, err := p.nested(p.expression)
	if err == nil && !p.accept(end) {
		err = p.fail("expected %q but found %s", end, p.found())
	}
	return v, err
}

// nested runs read one level deeper.
func (p *parser) nested(read func() (value, error)) (value, error) {
	if p.depth == maxDepth {
		return value{}, p.fail("expression is nested more than %d levels deep", maxDepth)
	}
	p.depth++
	defer func() { p.depth-- }()
	return read()
}

// skipIf runs read, and marks its operand as skipped if skip is set.
func (p *parser) skipIf(skip bool, read func() (value, error)) (value, error) {
	before := p.skipped
	p.skipped = before || skip
	defer func() { p.skipped = before }()
	return read()
}

// typeError returns an error of conversion, unless the operand is skipped.
func (p *parser) typeError(err error) error {
	if p.skipped {
		return nil
	}
	return err
}

func (p *parser) expression() (value, error) {
	condition, err := p.binary(0)
	if err != nil || !p.accept("?") {
		return condition, err
	}
	holds, err := condition.boolean()
	if p.typeError(err) != nil {
		return value{}, err
	}
	then, err := p.skipIf(!holds, func() (value, error) { return p.enclosed(":") })
	if err != nil {
		return value{}, err
	}
	otherwise, err := p.skipIf(holds, func() (value, error) { return p.nested(p.expression) })
	if holds {
		return then, err
	}
	return otherwise, err
}

// operators lists the binary operators, from the lowest precedence to the highest. Longer ones precede their prefixes.
var operators = [][]string{{"||"}, {"&&"}, {"==", "!="}, {"<=", ">=", "<", ">"}}

// binary reads operands that are joined by the operators of one level of precedence.
func (p *parser) binary(level int) (value, error) {
	if level == len(operators) {
		return p.term()
	}
	operand := func() (value, error) { return p.binary(level + 1) }
	left, err := operand()
	if err != nil {
		return value{}, err
	}
	for {
		operator := p.acceptAny(operators[level])
		if operator == "" {
			return left, nil
		}
		right, err := p.skipIf(left.decides(operator), operand)
		if err != nil {
			return value{}, err
		}
		result, err := left.apply(operator, right)
		if p.typeError(err) != nil {
			return value{}, err
		}
		left = booleanValue(result)
	}
}

func (p *parser) term() (value, error) {
	switch {
	case p.accept("("):
		return p.enclosed(")")
	case p.accept(`"`):
		return p.quoted()
	case p.accept("!"):
		operand, err := p.nested(p.term)
		if err != nil {
			return value{}, err
		}
		holds, err := operand.boolean()
		return booleanValue(!holds), p.typeError(err)
	}
	digits := p.span(isDigit)
	if digits != "" {
		return integerValue(digits), nil
	}
	return p.name()
}

// quoted reads the rest of a string, which may contain expressions.
func (p *parser) quoted() (value, error) {
	var b strings.Builder
	for !p.consume(`"`) {
		switch {
		case p.pos == len(p.text):
			return value{}, p.fail("unterminated string")
		case p.consume(`\"`):
			b.WriteByte('"')
		case p.consume(`\\`):
			b.WriteByte('\\')
		case p.consume(`\n`):
			b.WriteByte('\n')
		case p.text[p.pos] == '\\':
			return value{}, p.fail(`invalid escape sequence; use \", \\ or \n`)
		default:
			if err := p.copyNext(&b); err != nil {
				return value{}, err
			}
		}
	}
	return value{text: b.String()}, nil
}

// name reads a variable, a Boolean constant or a function call.
func (p *parser) name() (value, error) {
	begin := p.pos
	word := p.span(isNameByte)
	switch word {
	case "name.full":
		return value{text: p.full}, nil
	case "name.prefix":
		return value{text: p.prefix}, nil
	case "name.suffix":
		return value{text: p.suffix}, nil
	case "agent.segment":
		return value{text: p.segment}, nil
	case "true", "false":
		return booleanValue(word == "true"), nil
	case "":
		return value{}, p.fail("expected expression but found %s", p.found())
	}
	if !p.accept("(") {
		p.pos = begin
		return value{}, p.fail("unknown variable accessed: %s; use name.full, name.prefix, name.suffix, agent.segment or match(N)", word)
	}
	argument, err := p.enclosed(")")
	if err != nil {
		return value{}, err
	}
	if word != "match" {
		p.pos = begin
		return value{}, p.fail("unknown function called: %s; only match(N) is supported", word)
	}
	return p.match(argument)
}

// match returns a group of the regular expression, or "" if there is no such group.
func (p *parser) match(group value) (value, error) {
	n, err := strconv.Atoi(group.text)
	switch {
	case errors.Is(err, strconv.ErrSyntax):
		return value{}, p.typeError(fmt.Errorf("match: %q is not an integer", group.text))
	case err != nil || n < 0 || n >= len(p.matches):
		return value{}, nil
	}
	return value{text: p.matches[n]}, nil
}

// consume advances past token if it is next.
func (p *parser) consume(token string) bool {
	found := strings.HasPrefix(p.text[p.pos:], token)
	if found {
		p.pos += len(token)
	}
	return found
}

// accept skips white space, and advances past token if it is next.
func (p *parser) accept(token string) bool {
	p.span(isSpace)
	return p.consume(token)
}

// acceptAny returns the first of the tokens that it can accept, or "".
func (p *parser) acceptAny(tokens []string) string {
	for _, token := range tokens {
		if p.accept(token) {
			return token
		}
	}
	return ""
}

// span reads the longest run of bytes in a class.
func (p *parser) span(inClass func(byte) bool) string {
	begin := p.pos
	for p.pos < len(p.text) && inClass(p.text[p.pos]) {
		p.pos++
	}
	return p.text[begin:p.pos]
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isNameByte(c byte) bool {
	return c == '.' || c == '_' || isDigit(c) || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
}

func (p *parser) found() string {
	if p.pos >= len(p.text) {
		return "end of string"
	}
	return fmt.Sprintf("%q", p.text[p.pos:p.pos+1])
}

func (p *parser) fail(format string, args ...any) error {
	return fmt.Errorf("parse error at 1:%d: "+format, append([]any{p.pos + 1}, args...)...)
}
