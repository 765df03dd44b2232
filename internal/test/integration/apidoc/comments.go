package apidoc

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
)

// A commentIndex finds the comment at the end of a struct field's line, which describes the field in the reference.
type commentIndex struct {
	root     string
	packages map[string]map[string]string // by import path, then by "Type.Field"
}

func newCommentIndex(root string) *commentIndex {
	return &commentIndex{root: root, packages: map[string]map[string]string{}}
}

// internalRemark matches comments that make sense only beside the code.
var internalRemark = regexp.MustCompile(`\b[sS]ee \w*[A-Z]|\w(Feature|Method|Query)\b|\b[a-z]+\.[A-Z]|\b[a-z]+[A-Z]|likewise|LiveSkip`)

var nilWord = regexp.MustCompile(`\bnil\b`)

// of returns the description of a field of t, or "".
func (c *commentIndex) of(t reflect.Type, field string) string {
	dir, inModule := strings.CutPrefix(t.PkgPath(), "lictor/")
	if !inModule {
		return ""
	}
	if c.packages[dir] == nil {
		c.packages[dir] = fieldComments(parseSource(filepath.Join(c.root, dir)))
	}
	text := c.packages[dir][t.Name()+"."+field]
	if internalRemark.MatchString(text) {
		return ""
	}
	return nilWord.ReplaceAllString(text, "null")
}

// parseSource parses the files in dir that are neither tests nor generated.
func parseSource(dir string) []*ast.File {
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		panic(err)
	}
	var files []*ast.File
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, "_gen.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			panic(err)
		}
		files = append(files, file)
	}
	return files
}

func fieldComments(files []*ast.File) map[string]string {
	comments := map[string]string{}
	for _, file := range files {
		for node := range ast.Preorder(file) {
			declaration, ok := node.(*ast.TypeSpec)
			if !ok {
				continue
			}
			structure, ok := declaration.Type.(*ast.StructType)
			if !ok {
				continue
			}
			for _, f := range structure.Fields.List {
				for _, name := range f.Names {
					comments[declaration.Name.Name+"."+name.Name] = strings.TrimSpace(f.Comment.Text())
				}
			}
		}
	}
	return comments
}
