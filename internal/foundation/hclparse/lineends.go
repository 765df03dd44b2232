package hclparse

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hashicorp/hcl/hcl/scanner"
	"github.com/hashicorp/hcl/hcl/token"
)

// Hidden returns the tokens that line comments hide because a carriage return does not end them, although editors show a new line.
// Further comments do not count. If there are any, err names the first such line. It quotes no text, which may hold a secret.
func Hidden(text []byte) (hidden []string, err error) {
	cr, lf := []byte("\r"), []byte("\n")
	if text = bytes.ReplaceAll(text, []byte("\r\n"), lf); !bytes.Contains(text, cr) {
		return nil, nil
	}
	shown := bytes.ReplaceAll(text, cr, lf)
	eachComment(text, func(start, end int) {
		if hidden = slices.AppendSeq(hidden, tokens(shown[start:end])); len(hidden) > 0 && err == nil {
			err = fmt.Errorf("the comment on line %d ends in a carriage return, so it hides the text after it: use LF or CRLF line ends",
				1+bytes.Count(shown[:start], lf))
		}
	})
	return hidden, err
}

// eachComment calls visit with the offsets of each comment, and of white space in JSON.
func eachComment(text []byte, visit func(start, end int)) {
	if isJSON(text) {
		for at := 0; at < len(text); {
			match := jsonToken.FindSubmatch(text[at:])
			if at += len(match[0]); match[1] != nil {
				visit(at-len(match[0]), at)
			}
		}
		return
	}
	defer func() { _ = recover() }() // the parser reports text that makes the scanner panic
	s := scanner.New(text)
	s.Error = func(token.Pos, string) {}
	for t := s.Scan(); t.Type != token.EOF; t = s.Scan() {
		if t.Type == token.COMMENT {
			visit(t.Pos.Offset, t.Pos.Offset+len(t.Text))
		}
	}
}
