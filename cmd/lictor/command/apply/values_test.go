package apply

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"lictor/cmd/lictor/cli"
)

// expand returns the keys of a file with this extension, without their prefix.
func expand(extension, content string) (map[string]string, error) {
	f := &folder{keys: map[string]*keyFile{}}
	err := f.add("values/app"+extension, []byte(content))
	keys := map[string]string{}
	for key, file := range f.keys {
		keys[strings.TrimPrefix(key, "app/")] = string(file.value)
	}
	return keys, err
}

func TestValuesFileDefinesKeys(t *testing.T) {
	type keys = map[string]string
	for _, c := range []struct {
		extension, text string
		want            keys
	}{
		{".yaml", "a: no\nb: 010\nc: 1.10\nd: 2024-01-01\ne: !!str null\nf: '~'\n",
			keys{"a": "no", "b": "010", "c": "1.10", "d": "2024-01-01", "e": "null", "f": "~"}},
		{".yaml", "a:\nb: ~\nc: []\nd: {}\n", keys{"a": "", "b": "", "c": ""}},
		{".yaml", "a.b:\n  c/d: ${URL:x}\n80: web\n", keys{"a.b/c/d": "${URL:x}", "80": "web"}},
		{".yaml", "routes:\n  - id: web\n    methods: [GET, 'PUT,POST']\n",
			keys{"routes/0/id": "web", "routes/0/methods/0": "GET", "routes/0/methods/1": "PUT,POST"}},
		{".yaml", "a: |-\n  x\nb: >\n  x\n  y\nc: |\n  x\n", keys{"a": "x", "b": "x y\n", "c": "x\n"}},
		{".yaml", "a: &a {x: 1, y: 1}\nb: &b {<<: *a, y: 2}\nc: {<<: [*b, *a, {z: 3}], x: 4}\n",
			keys{"a/x": "1", "a/y": "1", "b/x": "1", "b/y": "2", "c/x": "4", "c/y": "2", "c/z": "3"}},
		{".yaml", "a: &a [1]\nb: *a\nc: *a\n", keys{"a/0": "1", "b/0": "1", "c/0": "1"}},
		{".yml", "# A licence\n---\na:\t1\t# one\n---\n# The end\n", keys{"a": "1"}},
		{".yaml", "# a: 1\n", keys{}},
		{".yaml", "\n", keys{}},
		{".json", `{"a": "\ud83d\ude00\/", "b": [1.10, 12345678901234567890, true, null], "<<": {"c": "null"}, "d": {}}` + "\n",
			keys{"a": "\U0001F600/", "b/0": "1.10", "b/1": "12345678901234567890", "b/2": "true", "b/3": "", "<</c": "null"}},
	} {
		for editor, content := range editors(c.text) {
			got, err := expand(c.extension, content)
			if diff := cmp.Diff(c.want, got); err != nil || diff != "" {
				t.Errorf("%s: %q: %v (-want +got):\n%s", editor, c.text, err, diff)
			}
		}
	}
}

func TestFaultyValuesFileNamesItsLineAndNoValue(t *testing.T) {
	const start = "a: secret\nb:\n  c: 1\n"
	for _, c := range []struct{ extension, text, want string }{
		{".yaml", start + "a: 2\n", `line 4: the name "a" is repeated`},
		{".yaml", start + "---\nd: 2\n", "line 4: a second document"},
		{".yaml", start + "d: !secret\n", "line 4: tags are not supported"},
		{".yaml", start + "d: *secret\ne: 1\n", "line 4: invalid YAML: an alias has no anchor"},
		{".yaml", start + "d: {{ secret }}\n", "line 4: a name must be text"},
		{".yaml", start + "/api: 1\n", "line 4: the name \"/api\" would give"},
		{".yaml", start + "x/../y: 1\n", "line 4: the name \"x/../y\" would give"},
		{".yaml", start + "b/c: 2\n", "line 4: values/app.yaml:3 also defines the key app/b/c"},
		{".yaml", start + "\u00a0\u00a0d: 2\n", "line 4: the key"},
		{".yaml", start + "d: &d {e: *d}\n", "line 4: an alias refers to a value that contains it"},
		{".yaml", start + "d: &d {<<: *d}\n", "line 4: an alias refers to a value that contains it"},
		{".yaml", start + "d: {<<: secret}\n", "line 4: << needs names"},
		{".yaml", start + "d: {<<: {}, <<: {}}\n", "line 4: << is repeated"},
		{".yaml", start + "  d: 1\n e: 2\nf: 3\n", "line 5: invalid YAML"},
		{".yaml", start + "  d: 1\n  - e\nf: 3\n", "line 5: invalid YAML"},
		{".yaml", start + "d:\n\te: 1\nf: 3\n", "line 5: invalid YAML"},
		{".yaml", start + "d: secret: 1\nf: 3\n", "line 4: invalid YAML"},
		{".yaml", start + "d: [1, 2\ne: 1\nf: 3\n", "line 4: invalid YAML"},
		{".yaml", start + "d: \x01\ne: 1\n", "line 4: invalid YAML"},
		{".yaml", start + "<<<<<<< HEAD\nd: 1\n=======\nd: 2\n>>>>>>> main\n", "line 4: invalid YAML"},
		{".yaml", "a: \"secret\nb: 1\nc: 2\n", "line 1: invalid YAML"},
		{".yaml", "a:\u00a0secret\nb: 1\n", "line 2: invalid YAML: mapping values are not allowed in this context, and line 1 has a no-break space"},
		{".yaml", "a: @secret\nb: 1\n", "line 1: invalid YAML"},
		{".yaml", strings.Repeat("# a comment\n", maxSearchSize/10) + "a: @secret\n", fmt.Sprintf("near line %d: invalid YAML", maxSearchSize/10+1)},
		{".yaml", start + "d: caf\xe9\n", "line 4: the text is not valid UTF-8"},
		{".yaml", "a=secret\n", "line 1: expected lines of the form"},
		{".json", "{\"a\": \"secret\",\n\"b\": {\n},\n\"a\": 2}", `line 4: the name "a" is repeated`},
		{".json", "{\n// the port\n\"a\": 1}", "line 2: invalid JSON"},
		{".json", "{\n\"a\": \"secret\n}", "line 2: invalid JSON"},
		{".json", "{}\n{}", "line 2: invalid JSON"},
		{".json", "", "line 1: invalid JSON"},
	} {
		_, err := expand(c.extension, c.text)
		if got := strings.ReplaceAll(fmt.Sprint(err), `values\`, "values/"); !strings.HasPrefix(got, c.want) || strings.Contains(got, "secret") {
			t.Errorf("%.100q: got %v, want %q", c.text, err, c.want)
		}
	}
}

func TestValuesFilesConflictWithOtherFiles(t *testing.T) {
	for name, want := range map[string]string{
		"values/app.yaml": "also defines the key app/port", "values/lictor/apply.yaml": "reserved", "values/app.properties": ".yaml, .yml or .json",
	} {
		_, err := loadFolder(writeFolder(t, map[string]string{"kv/app/port": "80", name: "port: 81"}), new(cli.Progress))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestValuesFilePastItsLimitsIsRefused(t *testing.T) {
	aliases, merges := "l0: &l0 [x, x]\n", "l0: &l0 {x: 1}\n"
	for i := range 40 {
		aliases += fmt.Sprintf("l%d: &l%[1]d [*l%d, *l%[2]d]\n", i+1, i)
		merges += fmt.Sprintf("l%d: &l%[1]d {<<: [*l%d, *l%[2]d]}\n", i+1, i)
	}
	long := strings.Repeat("x", 1<<18)
	list := "[" + strings.Repeat("1,", 2*maxSeparators) + "1]"
	for name, c := range map[string]struct{ extension, text, want string }{
		"aliases":     {".yaml", aliases, "expands to more than"},
		"merges":      {".yaml", merges, "expands to more than"},
		"long values": {".yaml", "a: &a " + long + "\nb: [" + strings.Repeat("*a,", 300) + "]", "expands to more than"},
		"long names":  {".json", `{"` + long + `": [` + strings.Repeat("1,", 300) + "1]}", "expands to more than"},
		"JSON list":   {".json", list, "expands to more than"},
		"YAML list":   {".yaml", list, "commas, colons"},
		"YAML lines":  {".yaml", strings.Repeat("-\n", 2*maxSeparators), "commas, colons"},
		"deep YAML":   {".yaml", strings.Repeat("[", 20_000), "max depth"},
		"deep JSON":   {".json", strings.Repeat("[", 20_000), "max depth"},
	} {
		if _, err := expand(c.extension, c.text); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %.200v, want %q", name, err, c.want)
		}
	}
}

// randomTree returns a text, list or mapping, and adds the keys that it defines to want.
func randomTree(random *rand.Rand, key string, depth int, want map[string]string) any {
	switch kind := random.IntN(3); {
	case depth == 0 || (depth < 3 && kind == 0):
		members := map[string]any{}
		for i := range random.IntN(4) {
			name := randomText(random, 2, "a", "a.b", "-", ": ", "#", "\u00e9", "*") + strconv.Itoa(i)
			members[name] = randomTree(random, key+name+"/", depth+1, want)
		}
		return members
	case depth < 3 && kind == 1:
		items := make([]any, 1+random.IntN(3))
		for i := range items {
			items[i] = randomTree(random, key+strconv.Itoa(i)+"/", depth+1, want)
		}
		return items
	}
	text := randomText(random, 3, "no", "null", "010", "1.10", "a\n", "\r", "a b", ": ", "a #", "'", `"`, `\`, "*", "&", "!", "\u00e9", "\U0001F600")
	want[strings.TrimSuffix(key, "/")] = text
	return text
}

func TestEveryEditorAndFormatGivesTheSameKeys(t *testing.T) {
	formats := map[string]func(any) ([]byte, error){
		".yaml": yaml.Marshal,
		".json": func(tree any) ([]byte, error) { return json.MarshalIndent(tree, "", "\t") },
	}
	random := rand.New(rand.NewPCG(1, 0))
	for range 200 {
		want := map[string]string{}
		tree := randomTree(random, "", 0, want)
		for extension, marshal := range formats {
			text, err := marshal(tree)
			if err != nil {
				t.Fatal(err)
			}
			for editor, content := range editors(string(text)) {
				got, err := expand(extension, content)
				if err != nil || !maps.Equal(got, want) {
					t.Fatalf("%s:\n%s\n%v (-want +got):\n%s", editor, text, err, cmp.Diff(want, got))
				}
			}
		}
	}
}

func FuzzValuesFile(f *testing.F) {
	f.Add("a: &a {b: [1, ~]}\nc: {<<: *a}\n---\n")
	f.Add(`{"a": [1, {"b": null}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		for _, extension := range []string{".yaml", ".json"} {
			keys, _ := expand(extension, text)
			for key := range keys {
				if slices.ContainsFunc(strings.Split(key, "/"), isOddSegment) {
					t.Errorf("%q defines the key %q", text, key)
				}
			}
		}
	})
}
