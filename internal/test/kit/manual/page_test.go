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

func TestParseStepsForHosts(t *testing.T) {
	page, err := Parse("page.md", markdown(`<!-- test: copy a:*.deb to b c -->
<!-- test: on b c -->
~~~console
$ hostname
 b
~~~
<!-- test: on b -->
~~~hcl
# /etc/a.hcl
~~~`))
	if err != nil {
		t.Fatal(err)
	}
	want := []step{
		{kind: copyFile, line: 1, file: "a:*.deb", hosts: []string{"b", "c"}},
		{kind: runOnHosts, line: 4, hosts: []string{"b", "c"}, block: []step{{kind: runCommand, line: 4, text: "hostname", output: " b\n"}}},
		{kind: runOnHosts, line: 9, hosts: []string{"b"}, block: []step{{kind: runScript, line: 9, text: "sudo tee /etc/a.hcl <<'END'\n# /etc/a.hcl\nEND"}}},
	}
	if !reflect.DeepEqual(page.steps, want) {
		t.Errorf("got %+v\nwant %+v", page.steps, want)
	}
	if !page.Shows("hostname", "b") || page.Shows("hostname", "c") || page.Shows("id", "b") {
		t.Error("the page should show only the output b, for hostname")
	}
}

func TestParsePageRejectsMistakes(t *testing.T) {
	for page, want := range map[string]string{
		"<!-- test: skip -->\n~~~sh\ntrue\n~~~":       "incomplete directive",
		"<!-- test: sleep 3 -->":                      "unknown",
		"<!-- test: skip why -->":                     "no code block",
		"<!-- test: skip why -->\n<!-- test: run -->": "no code block",
		"<!-- test: on a -->\n~~~hcl\na = 1\n~~~":     "commands or a file name",
		"~~~sh\ntrue":           "not closed",
		"~~~\ntrue\n~~~":        "no language",
		"~~~text\n$ true\n~~~":  "console",
		"~~~console\ntrue\n~~~": "console",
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
