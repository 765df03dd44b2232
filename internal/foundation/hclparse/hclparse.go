// Package hclparse parses HCL 1 and its JSON form, and converts parser panics on malformed input into errors.
package hclparse

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/parser"
	"github.com/hashicorp/hcl/hcl/token"

	"lictor/internal/foundation/textfile"
)

// ParseLenient parses text and checks that every literal has a valid value. It converts parser panics into errors.
// It ignores some syntax errors (see Skipped), so use it only for stored text, whose meaning must not change.
func ParseLenient(text []byte) (file *ast.File, err error) {
	defer func() {
		if r := recover(); r != nil {
			file, err = nil, fmt.Errorf("failed to parse HCL: %v", r)
		}
	}()
	if file, err = hcl.ParseBytes(text); err != nil {
		return nil, err
	}
	ast.Walk(file.Node, func(n ast.Node) (ast.Node, bool) {
		switch n := n.(type) {
		case *ast.ObjectKey:
			err = cmp.Or(err, evaluate(n.Token))
		case *ast.LiteralType:
			err = cmp.Or(err, evaluate(n.Token))
		}
		return n, true
	})
	if err != nil {
		return nil, err
	}
	return file, nil
}

// evaluate returns an error for an invalid literal, such as "\7000", on which token.Value panics.
func evaluate(t token.Token) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = &parser.PosError{Pos: t.Pos, Err: fmt.Errorf("invalid literal %s: %v", t.Text, r)}
		}
	}()
	t.Value()
	return nil
}

// Decode decodes HCL or JSON into the given pointer. JSON may have comments and trailing commas. It never goes through the
// HCL library, which would split a list's objects into one object per key. It refuses invalid UTF-8.
func Decode(into any, text string) (err error) {
	if err := textfile.CheckUTF8([]byte(text)); err != nil {
		return err
	}
	if isJSON([]byte(text)) || json.Valid([]byte(text)) {
		return decodeJSON([]byte(text), into)
	}
	file, err := Parse([]byte(text))
	if err != nil {
		return err
	}
	defer func() {
		if r := recover(); r != nil { // the decoder panics when it reports the position of an empty block
			err = fmt.Errorf("failed to decode HCL; check for an empty block in place of a value (%s): %v", emptyBlocks(file), r)
		}
	}()
	return hcl.DecodeObject(into, file)
}

// emptyBlocks lists the keys and lines of the file's empty blocks.
func emptyBlocks(file *ast.File) string {
	var found []string
	ast.Walk(file.Node, func(n ast.Node) (ast.Node, bool) {
		if item, ok := n.(*ast.ObjectItem); ok && len(item.Keys) > 0 {
			if block, ok := item.Val.(*ast.ObjectType); ok && len(block.List.Items) == 0 {
				found = append(found, fmt.Sprintf("%s on line %d", item.Keys[0].Token.Text, item.Pos().Line))
			}
		}
		return n, true
	})
	return strings.Join(found, ", ")
}
