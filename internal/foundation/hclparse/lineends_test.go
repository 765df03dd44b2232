package hclparse

import (
	"strings"
	"testing"
)

func TestHidden(t *testing.T) {
	for _, c := range []struct{ text, hidden, line string }{
		{"a = 1\r# c\rb = 2\r", "b = 2", "line 2 "},
		{"a = \"é\"\r\n\n// é\rb = 2 # d\rc = 3\nd = 4 # e\rf = 5", "b = 2 c = 3 f = 5", "line 3 "},
		{"# c\r{\"a\": 1}", `{ "a" : 1 }`, "line 1 "},
		{"{\"a\": \"${\", // c\r\"b\": 2,\n\"c\": 3}", `"b" : 2 ,`, "line 1 "},
		{text: "a = 1\rb = 2\r# end\r"},
		{text: "# c\r\na = 1 # d\r\r\nb = 2\n"},
		{text: "# c\r  # d\r// e\r/* f\rg */\r\na = 1"},
		{text: "/* c\rd */ a = 1"},
		{text: "a = \"# c\rd\"\nb = <<E\n# c\rd\nE\n"},
		{text: "{\"a\": \"${\",\r\"b\": \"}\",\r\"c\": \"http://x\",\r\"d\": 1}"},
	} {
		hidden, err := Hidden([]byte(c.text))
		if got := strings.Join(hidden, " "); got != c.hidden || (err == nil) != (got == "") || (err != nil && !strings.Contains(err.Error(), c.line)) {
			t.Errorf("%q: got %q, %v; want %q on %q", c.text, got, err, c.hidden, c.line)
		}
		var decoded map[string]any
		if err := Decode(&decoded, c.text); err != nil {
			t.Errorf("%q: Decode refuses it: %v", c.text, err)
		}
	}
}
