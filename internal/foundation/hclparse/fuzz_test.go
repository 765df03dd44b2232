package hclparse

import (
	"encoding/json"
	"reflect"
	"testing"
	"unicode/utf8"
)

// No text makes Decode panic, and repairing a valid JSON object changes none of its values. JSON that is not UTF-8 is refused.
func FuzzDecode(f *testing.F) {
	for _, seed := range []string{
		`{"a": [{"b": -1.5e+3}, true, null], "c": {"//": "\"/*,]"}}`, "# c\n{\"a\": [1 2,], /* d */ \"b\": \"\t\",}", `{"a": {"b": 1}}};`,
		"{\"a\": [{}], \"b\": {\"c\": 1}\n", `a "b" { c = [1, {d = "e"}] } a = 1.5`, "{\"a\": \"\x80\"}",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var plain, want map[string]any
		err := Decode(&plain, text)
		if json.Unmarshal([]byte(text), &want) != nil || want == nil {
			return
		}
		if !utf8.ValidString(text) {
			if err == nil {
				t.Errorf("got %v from text that is not UTF-8", plain)
			}
			return
		}
		if err != nil || !reflect.DeepEqual(plain, want) {
			t.Errorf("got %v, %v, want %v", plain, err, want)
		}
		for _, damaged := range []string{"// comment\n" + text, text + ",", text + ";"} {
			var got map[string]any
			if err := Decode(&got, damaged); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%q: got %v, %v, want %v", damaged, got, err, want)
			}
		}
	})
}
