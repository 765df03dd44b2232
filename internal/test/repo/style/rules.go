package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"slices"
	"strings"
	"unicode/utf8"
)

const maxColumns = 160 // a tab counts as one

// The names of the rules, as in the baseline.
const (
	longLine       = "long-line"
	mixedOperators = "mixed-operators"
)

var advice = map[string]string{
	longLine:       "line is longer than 160 columns",
	mixedOperators: "&& and || are mixed: add parentheses, or name the conditions",
}

// A subject is one rule in one file.
type subject struct{ file, rule string }

// findings holds the numbers of the lines that break each rule.
type findings map[subject][]int

// scan checks the Go files in a tree, whatever their build tags. It skips generated files and directories that hold no source.
func scan(tree fs.FS) (findings, error) {
	found := findings{}
	err := fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		name := entry.Name()
		if entry.IsDir() {
			if strings.HasPrefix(name, ".") || name == "node_modules" || name == "testdata" || name == "vendor" || path == "bin" {
				return fs.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") {
			return nil
		}
		text, err := fs.ReadFile(tree, path)
		if err != nil {
			return err
		}
		return found.check(path, string(text))
	})
	return found, err
}

// check adds the findings of one file.
func (found findings) check(path, text string) error {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil || ast.IsGenerated(file) {
		return err
	}
	add := func(rule string, line int) {
		s := subject{path, rule}
		if !slices.Contains(found[s], line) {
			found[s] = append(found[s], line)
		}
	}
	for i, line := range strings.Split(text, "\n") {
		if utf8.RuneCountInString(strings.TrimSuffix(line, "\r")) > maxColumns {
			add(longLine, i+1)
		}
	}
	for node := range ast.Preorder(file) {
		if or := binary(node, token.LOR); or != nil {
			if binary(or.X, token.LAND) != nil || binary(or.Y, token.LAND) != nil {
				add(mixedOperators, positions.Position(or.OpPos).Line)
			}
		}
	}
	return nil
}

// binary returns node if it is an expression with this operator and no parentheses around it, and nil otherwise.
func binary(node ast.Node, operator token.Token) *ast.BinaryExpr {
	if e, ok := node.(*ast.BinaryExpr); ok && e.Op == operator {
		return e
	}
	return nil
}
