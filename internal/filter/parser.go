package filter

import (
	"fmt"
	"reflect"
	"strings"

	"lictor/internal/foundation/inputlimit"
)

// A parser parses the Boolean structure of an expression by recursive descent:
//
//	or    = and { "or" and }
//	and   = not { "and" not }
//	not   = "not" not | "(" or ")" | match
type parser struct {
	text   string
	tokens []token
	pos    int // index of the next token
	depth  int

	rowType reflect.Type
	regexps *inputlimit.RegexpBudget // shared by all matches; nil is no limit
	fields  []string                 // see Filter

	visit func(match) // if set, it gets each match, which is then not compiled
}

// A token is the byte range of a parenthesis, or of the text between spaces and parentheses. Quoted strings are not split.
type token struct{ start, end int }

// maxDepth limits the nesting of "not" and parentheses.
const maxDepth = 100

func tokenize(text string) []token {
	var tokens []token
	for i := 0; i < len(text); {
		switch c := text[i]; {
		case strings.IndexByte(" \t\r\n", c) >= 0:
			i++
		case c == '(' || c == ')':
			tokens = append(tokens, token{i, i + 1})
			i++
		default:
			end := tokenEnd(text, i)
			tokens = append(tokens, token{i, end})
			i = end
		}
	}
	return tokens
}

func tokenEnd(text string, i int) int {
	for i < len(text) {
		switch c := text[i]; {
		case c == '"' || c == '`':
			length := strings.IndexByte(text[i+1:], c)
			if length < 0 {
				return len(text)
			}
			i += length + 2
		case strings.IndexByte(" \t\r\n()", c) >= 0:
			return i
		default:
			i++
		}
	}
	return i
}

// peek returns the text of the next token, or "" at the end.
func (p *parser) peek() string {
	if p.pos == len(p.tokens) {
		return ""
	}
	t := p.tokens[p.pos]
	return p.text[t.start:t.end]
}

func (p *parser) or() (predicate, error) {
	result, err := p.and()
	for err == nil && p.peek() == "or" {
		p.pos++
		var right predicate
		left := result
		right, err = p.and()
		result = func(row reflect.Value) bool { return left(row) || right(row) }
	}
	return result, err
}

func (p *parser) and() (predicate, error) {
	result, err := p.not()
	for err == nil && p.peek() == "and" {
		p.pos++
		var right predicate
		left := result
		right, err = p.not()
		result = func(row reflect.Value) bool { return left(row) && right(row) }
	}
	return result, err
}

func (p *parser) not() (predicate, error) {
	if p.depth++; p.depth > maxDepth {
		return nil, fmt.Errorf("the expression is nested more than %d deep", maxDepth)
	}
	defer func() { p.depth-- }()
	switch p.peek() {
	case "not":
		p.pos++
		operand, err := p.not()
		return func(row reflect.Value) bool { return !operand(row) }, err
	case "(":
		return p.group()
	}
	return p.match()
}

func (p *parser) group() (predicate, error) {
	p.pos++
	inner, err := p.or()
	if err != nil {
		return nil, err
	}
	if p.pos == len(p.tokens) {
		return nil, fmt.Errorf(`1:%d (%d): rule "grouping": Unmatched parentheses`, len(p.text)+1, len(p.text))
	}
	if p.peek() != ")" {
		return nil, p.unexpected()
	}
	p.pos++
	return inner, nil
}

// match compiles the tokens up to the next parenthesis, "and" or "or". Directly after an operator, any keyword is an operand.
func (p *parser) match() (predicate, error) {
	first := p.pos
	for isOperand := false; p.pos < len(p.tokens); p.pos++ {
		t := p.peek()
		if t == "(" || t == ")" || !isOperand && p.pos > first && (t == "and" || t == "or") {
			break
		}
		isOperand = !isOperand && (t == "contains" || t == "matches" || t == "in") || strings.HasSuffix(t, "==") || strings.HasSuffix(t, "!=")
	}
	if p.pos == first {
		return nil, p.unexpected()
	}
	start, end := p.tokens[first].start, p.tokens[p.pos-1].end
	if first == 0 && p.pos == len(p.tokens) { // surrounding spaces affect the text of a syntax error
		start, end = 0, len(p.text)
	}
	m, err := parseMatch(p.text[start:end])
	if err != nil {
		return nil, shiftPosition(err, start)
	}
	if p.regexps != nil && m.isRegexp() {
		if err := p.regexps.Add(m.Value.Raw); err != nil {
			return nil, err
		}
	}
	if p.visit != nil {
		p.visit(m)
		return nil, nil
	}
	p.fields = append(p.fields, m.Selector.Path[:min(1, len(m.Selector.Path))]...)
	return m.compile(p.rowType, 0)
}

// shiftPosition adds the offset of a match to the position in its syntax error, "LINE:COLUMN (OFFSET): ...".
func shiftPosition(err error, by int) error {
	var column, offset int
	position, message, _ := strings.Cut(err.Error(), ": ")
	if n, _ := fmt.Sscanf(position, "1:%d (%d)", &column, &offset); n != 2 {
		return err
	}
	return fmt.Errorf("1:%d (%d): %s", column+by, offset+by, message)
}

// unexpected returns the syntax error for the next token.
func (p *parser) unexpected() error {
	offset := len(p.text)
	if p.pos < len(p.tokens) {
		offset = p.tokens[p.pos].start
	}
	return fmt.Errorf(`1:%d (%d): no match found, expected: "(", "and", "not", "or" or a match`, offset+1, offset)
}
