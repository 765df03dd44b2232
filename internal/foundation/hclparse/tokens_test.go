package hclparse

import (
	"strings"
	"testing"
)

func TestDepthAndSkipped(t *testing.T) {
	for _, c := range []struct {
		text    string
		depth   int
		skipped string
	}{
		{"a \"{{\" { b = [\"]\", [-1.5, true]] } # {{{{\r\nc = <<E\r\nx\r\nE\r\n", 3, ""},
		{`{"a": {"b": {"x": 1}, "c": {"x": null}}}`, 3, ""},
		{`{"a": 1 "b": 2}`, 1, `"b" 2`},
		{"{\"a\": 1} \x00 {\"a\": 2}", 1, `"a" 2`},
		{`a = 1 b =`, 0, "b"},
	} {
		file, err := ParseLenient([]byte(c.text))
		if err != nil {
			t.Fatalf("%q: %v", c.text, err)
		}
		if depth, skipped := Depth([]byte(c.text)), strings.Join(Skipped([]byte(c.text), file), " "); depth != c.depth || skipped != c.skipped {
			t.Errorf("%q: depth %d, skipped %q", c.text, depth, skipped)
		}
	}
}
