package main

import (
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

func TestCommandGroupsAreIndependent(t *testing.T) {
	names, err := filepath.Glob("command/*/*.go")
	if err != nil || len(names) == 0 {
		t.Fatalf("no command groups found: %v", err)
	}
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, imported := range file.Imports {
			if strings.Contains(imported.Path.Value, "cmd/lictor/command/") {
				t.Errorf("%s imports %s: move shared code to package cli or client", name, imported.Path.Value)
			}
		}
	}
}
