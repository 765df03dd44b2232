package initialize

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/hclparse"
	"lictor/internal/foundation/textfile"
)

// settings is a parsed configuration file. It is not loaded with package config, which inspects the local host. It is
// edited at the parser's positions, which preserves an operator's layout and comments.
type settings struct {
	text  string
	items map[string][]*ast.ObjectItem // literals and lists, by a key such as ports.https
}

func isConfiguration(name string) bool {
	return filepath.Ext(name) == ".hcl" || filepath.Ext(name) == ".json"
}

func readSettings(file string) (settings, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return settings{}, cli.Failf("%w", err)
	}
	s, err := parseSettings(string(text))
	if err != nil {
		return s, cli.Failf("Error parsing %s: %w", file, err)
	}
	return s, nil
}

func parseSettings(text string) (settings, error) {
	s := settings{text: text, items: map[string][]*ast.ObjectItem{}}
	file, err := hclparse.Parse([]byte(text))
	if err == nil {
		s.collect(nil, file.Node)
	}
	return s, err
}

// collect indexes the items below a node, and reports whether the node is an object or a list of objects.
func (s settings) collect(path []string, node ast.Node) (nested bool) {
	switch node := node.(type) {
	case *ast.ObjectType:
		return s.collect(path, node.List)
	case *ast.ListType:
		for _, element := range node.List {
			nested = s.collect(path, element) || nested
		}
	case *ast.ObjectList:
		for _, item := range node.Items {
			path := slices.Clone(path)
			for _, key := range item.Keys {
				path = append(path, fmt.Sprint(key.Token.Value()))
			}
			if key := strings.Join(path, "."); !s.collect(path, item.Val) {
				s.items[key] = append(s.items[key], item)
			}
		}
		return true
	}
	return nested
}

func (s settings) keys() []string { return slices.Sorted(maps.Keys(s.items)) }

// list returns all values of a key, in order.
func (s settings) list(key string) []string {
	var all []string
	for _, item := range s.items[key] {
		ast.Walk(item.Val, func(node ast.Node) (ast.Node, bool) {
			if literal, ok := node.(*ast.LiteralType); ok {
				all = append(all, fmt.Sprint(literal.Token.Value()))
			}
			return node, true
		})
	}
	return all
}

// value returns the last value of a key, or "" if the key is missing or is a list.
func (s settings) value(key string) string {
	if items := s.items[key]; len(items) > 0 {
		if literal, ok := items[len(items)-1].Val.(*ast.LiteralType); ok {
			return fmt.Sprint(literal.Token.Value())
		}
	}
	return ""
}

// differences returns the keys that have other values in other.
func (s settings) differences(other settings) []string {
	keys := slices.Concat(s.keys(), other.keys())
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return slices.Equal(s.list(key), other.list(key)) })
}

// with returns the HCL file with another value for a key, or without the key if literal is empty. It adds a missing key
// only at the top level.
func (s settings) with(key, literal string) (settings, error) {
	text := s.text
	for _, item := range slices.Backward(s.items[key]) {
		start, end := item.Val.Pos().Offset, 0
		switch value := item.Val.(type) {
		case *ast.LiteralType:
			end = start + len(strings.TrimSuffix(value.Token.Text, "\n")) // a heredoc includes its line break
		case *ast.ListType:
			end = value.Rbrack.Offset + 1
		}
		if literal == "" {
			start = item.Pos().Offset
		}
		text = text[:start] + literal + text[end:]
		literal = "" // drop earlier assignments
	}
	if literal != "" && !strings.Contains(key, ".") {
		text += "\n" + key + " = " + literal + "\n"
	}
	return parseSettings(text)
}

// warnOverridden names the settings of an agent that have no effect, because a generated file loads later.
func (cl *cluster) warnOverridden(c *cli.Console, a agent) {
	entries, _ := os.ReadDir(cl.path(a.dir)) // loadCluster has read it
	files := map[string]settings{}
	for _, e := range slices.Backward(entries) {
		if e.IsDir() || !isConfiguration(e.Name()) {
			continue
		}
		file := cl.path(a.dir, e.Name())
		own, err := readSettings(file)
		if err != nil {
			c.Warnf("Warning: %s\n", err)
		}
		for _, later := range []string{backupFile, configFile, agentTokensFile} {
			for _, key := range own.keys() {
				if value := files[later].value(key); value != "" && value != own.value(key) {
					c.Warnf("Warning: %s in %s has no effect, because %s overrides it. Give the file a name that sorts later\n", key, file, later)
				}
			}
		}
		files[e.Name()] = own
	}
}
