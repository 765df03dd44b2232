package hclparse

import (
	"slices"
	"strings"
	"testing"
)

func TestTextsThatBreakTheParserAreRefused(t *testing.T) {
	for _, text := range []string{`{"\a\0`, `{"\x`, "{\"\\u", "a = <<", `key "" { A = "\7000" }`, `"\7000" = 1`, `a = 99999999999999999999`, `a = "${`, "\x00"} {
		if file, err := Parse([]byte(text)); err == nil || file != nil {
			t.Errorf("%q: parsed", text)
		}
		into := map[string]any{}
		if err := Decode(&into, text); err == nil || len(into) > 0 {
			t.Errorf("%q: decoded", text)
		}
	}
	into := map[string]any{}
	if err := Decode(&into, `Kind = "mesh"`); err != nil || into["Kind"] != "mesh" {
		t.Errorf("%v, %v", into, err)
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{`{"\a\0`, `{"a": [{"b": 1.5e3}, true]}`, `a "b" { c = [1, "${d}", <<E` + "\nx\nE\n] }", "# c\na=0x1F /* */"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		file, err := Parse([]byte(text))
		if (file == nil) == (err == nil) {
			t.Errorf("%v, %v", file, err)
		}
	})
}

// Later versions of the HCL library refuse these texts, which configuration files and stored ACL policies may hold.
func TestTextsThatReleasesAcceptedStillParse(t *testing.T) {
	for _, text := range []string{`a = 1 a = 2`, `service = {name = "a"} service = {name = "b"}`, `b { a = 1 a = 2 }`} {
		if _, err := Parse([]byte(text)); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
	for _, text := range []string{`key "a" { policy = "read" intentions = } }`, `key "a" { policy = "read" b = [1, } }`} {
		file, err := ParseLenient([]byte(text))
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if skipped := Skipped([]byte(text), file); len(skipped) == 0 || slices.Contains(skipped, `"read"`) {
			t.Errorf("%q: skipped %q, want only the unfinished attribute", text, skipped)
		}
	}
}

func TestEmptyBlockInPlaceOfValueIsRefused(t *testing.T) {
	for _, text := range []string{`Name {}`, `Name = {}`, `Force {}`} {
		var into struct {
			Name  string
			Force *bool
		}
		if err := Decode(&into, text); err == nil || !strings.Contains(err.Error(), strings.Fields(text)[0]+" on line 1") {
			t.Errorf("%q: %v", text, err)
		}
	}
}
