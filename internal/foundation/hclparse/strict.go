package hclparse

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"

	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/parser"
	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"

	"lictor/internal/foundation/textfile"
)

// Parse parses text. It refuses, with their line, the syntax errors after which ParseLenient drops or moves values.
func Parse(text []byte) (*ast.File, error) {
	if isJSON(text) {
		if err := decodeJSON(text, new(json.RawMessage)); err != nil {
			return nil, err
		}
		return parseJSON(text)
	}
	file, err := ParseLenient(text)
	if err == nil {
		err = checkHCL(text)
	}
	if err != nil {
		return nil, err
	}
	return file, nil
}

// parseJSON parses text that decodeJSON accepts. The HCL library refuses some surplus commas, without a position.
func parseJSON(text []byte) (*ast.File, error) {
	file, err := ParseLenient(text)
	if err != nil {
		return nil, cmp.Or(textfile.ParseJSON(text, new(json.RawMessage)), err)
	}
	return file, nil
}

// checkHCL finds the errors that the HCL parser ignores: any error at a surplus closing brace, and a last attribute without a value.
func checkHCL(text []byte) error {
	s := scanner.New(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))) // as the parser does
	s.Error = func(token.Pos, string) {}
	var open []token.Type
	var last token.Token
	for t := s.Scan(); t.Type != token.EOF; t = s.Scan() {
		switch t.Type {
		case token.COMMENT:
			continue
		case token.LBRACE:
			open = append(open, token.RBRACE)
		case token.LBRACK:
			open = append(open, token.RBRACK)
		case token.RBRACE, token.RBRACK:
			if len(open) == 0 || open[len(open)-1] != t.Type || last.Type == token.ASSIGN {
				return &parser.PosError{Pos: t.Pos, Err: errors.New("unexpected " + t.Text + ": check for a missing value or bracket")}
			}
			open = open[:len(open)-1]
		}
		last = t
	}
	if last.Type == token.ASSIGN {
		return &parser.PosError{Pos: last.Pos, Err: errors.New("missing value after =")}
	}
	return nil
}
