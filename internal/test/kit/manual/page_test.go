package manual

import (
	"reflect"
	"strings"
	"testing"
)

// markdown lets a test write fences as ~~~ in a raw string.
func markdown(text string) string { return strings.ReplaceAll(text, "~~~", "```") }

func TestParsePage(t *testing.T) {
	got, err := parsePage(markdown(`<!-- test: run -->
<!-- test: terminal until ready -->
~~~sh
lictor agent -dev
~~~
1. Save this:
   ~~~hcl
   # web.hcl
   port = 1
   ~~~
~~~ini
# /etc/dnsmasq.conf
~~~
<!-- test: skip needs systemd -->
~~~sh
systemctl start lictor
~~~
<!-- test: wait until test -e a -->
~~~console
$ cat > a <<'END'
$ text
END
$ echo one \
    two
one
  two
~~~
~~~sh
true
~~~`))
	want := []step{
		{kind: runTerminal, line: 4, text: "lictor agent -dev"},
		{kind: waitUntil, line: 4, text: "ready"},
		{kind: saveFile, line: 8, text: "# web.hcl\nport = 1\n", file: "web.hcl"},
		{kind: waitUntil, line: 18, text: "test -e a"},
		{kind: runCommand, line: 20, text: "cat > a <<'END'\n$ text\nEND"},
		{kind: runCommand, line: 23, text: "echo one \\\n    two", output: "one\n  two\n"},
		{kind: runScript, line: 29, text: "true"},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestParsePageRejectsMistakes(t *testing.T) {
	for page, want := range map[string]string{
		"<!-- test: skip -->\n~~~sh\ntrue\n~~~":       "incomplete directive",
		"<!-- test: sleep 3 -->":                      "unknown",
		"<!-- test: skip why -->":                     "no code block",
		"<!-- test: skip why -->\n<!-- test: run -->": "no code block",
		"~~~sh\ntrue":                                 "not closed",
		"~~~\ntrue\n~~~":                              "no language",
		"~~~text\n$ true\n~~~":                        "console",
		"~~~console\ntrue\n~~~":                       "console",
		"<!-- test: terminal until ready -->\n~~~console\n$ a\n$ b\n~~~": "one command",
	} {
		_, err := parsePage(markdown(page))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got error %v, want %q", page, err, want)
		}
	}
}

func TestSections(t *testing.T) {
	page, err := Parse("page.md", markdown("# Title\n~~~sh\na\n~~~\n## One\n## Two\n<!-- test: wait until w -->\n### Sub\n~~~console\n$ b\n$ c\n~~~"))
	if err != nil {
		t.Fatal(err)
	}
	var got [][]string
	for _, section := range page.Sections() {
		got = append(got, append([]string{section.Heading}, section.Commands()...))
	}
	if want := [][]string{{"Title", "a"}, {"One"}, {"Two", "b", "c"}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
