package hclparse

import (
	"reflect"
	"testing"

	"lictor/internal/test/kit/typos"
)

func decodeMap(text string) (m map[string]any, err error) {
	err = Decode(&m, text)
	return m, err
}

func TestTyposInCAConfig(t *testing.T) {
	type config struct {
		Provider string
		Config   map[string]any
	}
	decode := func(text string) (c config, err error) {
		err = Decode(&c, text)
		return c, err
	}
	typos.Check(t, `{"Provider": "vault",
		"Config": {"Address": "https://v/#a,]", "AuthMethod": {"Params": {"a": [true, [1, 2], null]}}}}`, decode)
	typos.Check(t, `Provider = "vault"
		Config { AuthMethod { Params { a = [1, 2] } } }`, decode)
}

func TestUnambiguousJSONIsAccepted(t *testing.T) {
	want := map[string]any{"a": []any{"//\t\",]", map[string]any{"b": -1.5}}}
	for _, text := range []string{
		`{"a": ["//\t\",]", {"b": -1.5,},],},`,
		`{"a": [,"//\t\",]" {"b": -1.5},,]} // note`,
		"# note\n{\"a\": /* note */ [\"//\t\\\",]\", {\"b\": -1.5}]}",
	} {
		if got, err := decodeMap(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}

func TestBracesAtTheEnd(t *testing.T) {
	for text, clean := range map[string]string{ // "" means refused
		`{"a": {"b": 1}}}`:                      `{"a": {"b": 1}}`,
		`{"a": 1}];`:                            `{"a": 1}`,
		`{"a": {"b": 1, "c": 2}, "d": 3` + "\n": `{"a": {"b": 1, "c": 2}, "d": 3}`,
		`{"a": 1, "b": {"c": {"d": 1}}` + "\n":  `{"a": 1, "b": {"c": {"d": 1}}}`,
		`{"a": [{"b": 1, "c": 2}]` + "\n":       `{"a": [{"b": 1, "c": 2}]}`,
		`{"a": {"b": {"c": 1, "d": 2}}` + "\n":  "", // d may belong to a
		`{"a": {"b": 1` + "\n":                  "",
		`{"a": 1,` + "\n":                       "",
		`{"a": 1`:                               "",
		`{"a": 1}, "b": 2}`:                     "",
	} {
		want, _ := decodeMap(clean)
		got, err := decodeMap(text)
		_, parseErr := Parse([]byte(text))
		if ok := clean != ""; (err == nil) != ok || (parseErr == nil) != ok || (ok && !reflect.DeepEqual(got, want)) {
			t.Errorf("%q: %v, %v, %v", text, got, err, parseErr)
		}
	}
}
