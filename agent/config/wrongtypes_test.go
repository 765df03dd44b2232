package config

import (
	"os"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/goterms"
	"lictor/internal/test/kit/tier"
)

// withValue returns a configuration that sets only a dotted key, in which "[]" marks a list.
func withValue(key, value string) string {
	for _, part := range slices.Backward(strings.Split(key, ".")) {
		name, isList := strings.CutSuffix(part, "[]")
		if isList {
			value = "[" + value + "]"
		}
		value = `{"` + name + `": ` + value + `}`
	}
	return value
}

func checkRefusal(t *testing.T, text, name string) {
	t.Helper()
	_, err := Load(Options{Dev: true, Fragments: []string{text}, Hostname: "host1", Interfaces: oneInterface})
	switch {
	case err == nil:
		t.Errorf("%s: no error", text)
	case goterms.Find(err.Error()) != "" || !strings.Contains(err.Error(), name):
		t.Errorf("%s: want an error about %s without Go's terms, got %v", text, name, err)
	}
}

func TestWrongTypeOfEveryKeyIsExplained(t *testing.T) {
	tier.Slow(t)
	list, err := os.ReadFile("testdata/keys.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(list)) {
		key, kind, ok := strings.Cut(strings.TrimSpace(line), " ")
		if !ok || key == "#" {
			continue
		}
		name := strings.TrimSuffix(key[strings.LastIndex(key, ".")+1:], "[]")
		checkRefusal(t, withValue(key, "[[true]]"), name)
		if kind != "string" {
			checkRefusal(t, withValue(key, `"90%"`), name)
		}
	}
}

// These keys hold objects that other packages decode.
func TestWrongTypeInFreeFormObjectIsExplained(t *testing.T) {
	for _, key := range []string{"type", "key", "prefix", "name", "service", "tag", "passingonly", "state", "filter", "token", "stale", "args", "handler"} {
		checkRefusal(t, withValue("watches[]."+key, "1.5"), key)
	}
}

func TestWrongTypeNamesTheKeyThatWasWritten(t *testing.T) {
	for _, row := range renames() {
		checkRefusal(t, withValue(row.from, "1.5"), "* "+row.from+": expected")
	}
}
