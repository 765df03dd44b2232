package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/hcl/hcl/ast"

	"lictor/internal/foundation/hclparse"
)

type parsedSetting struct {
	key    string
	values []any
}

func parsedSettings(list *ast.ObjectList, prefix string) (all []parsedSetting) {
	for _, item := range list.Items {
		path := prefix
		for _, key := range item.Keys {
			path += fmt.Sprint(".", key.Token.Value())
		}
		if object, ok := item.Val.(*ast.ObjectType); ok {
			all = append(all, parsedSettings(object.List, path)...)
			continue
		}
		if literal, ok := item.Val.(*ast.LiteralType); ok && literal.Token.Text == "" { // a JSON null sets nothing
			continue
		}
		s := parsedSetting{key: path[1:]}
		ast.Walk(item.Val, func(n ast.Node) (ast.Node, bool) {
			if literal, ok := n.(*ast.LiteralType); ok {
				s.values = append(s.values, literal.Token.Value())
			}
			return n, true
		})
		all = append(all, s)
	}
	return all
}

// Adoption removes exactly the retired settings from a file.
func FuzzRetire(f *testing.F) {
	for _, seed := range []string{
		"# c\nserver = true\r\nretry_join = [\r\n\"a\",\r\n] // d\nbootstrap_expect = 3\n",
		`tls "defaults" { ca_file = "a", key_file = "b" } acl { tokens { agent = "a" agent_recovery = "r" dns = "d" } }`,
		"a = 1\nencrypt = <<E\nk\nE\nb = 2",
		"a = true encrypt = <<E\nk\nE\nb = 2",
		`a = true encrypt = "k"b = 2`,
		`encrypt = "k" , b = 2`,
		"a = 1, encrypt = \"k\" /* c */ # d\n, b = 2",
		"a = 1\r\r\nc = 3\r\r\nencrypt = \"k\"\r\r\nb = 2",
		`{"server": true, "encrypt": "k", "retry_join": ["a"]}`,
		`{"encrypt": null}`,
		`{"acl": {"tokens": {"agent": "a", "default": "d"}}}`,
	} {
		f.Add([]byte(seed))
	}
	file := filepath.Join(f.TempDir(), initConfigFile)
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		before, after, err := readRetired(file)
		if err != nil {
			return
		}
		settings := func(text []byte) []parsedSetting {
			parsed, err := hclparse.Parse(text)
			if err != nil {
				t.Fatalf("%q became %q: %v", before, after, err)
			}
			return parsedSettings(parsed.Node.(*ast.ObjectList), "")
		}
		want := slices.DeleteFunc(settings(before), func(s parsedSetting) bool { return isRetired(s.key) })
		if got := settings(after); len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
			t.Errorf("%q became %q", before, after)
		}
	})
}
