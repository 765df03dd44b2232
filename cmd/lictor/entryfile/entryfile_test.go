package entryfile

import (
	"reflect"
	"strings"
	"testing"

	"lictor/internal/foundation/textfile"
	"lictor/internal/mesh/configentry"
)

func TestErrorsSayThatAFileHoldsOneEntry(t *testing.T) {
	const hcl, json = "Kind = \"service-defaults\"\nName = \"a\"\n", `{"Kind": "service-defaults", "Name": "a"}`
	for _, text := range []string{hcl + strings.Replace(hcl, `"a"`, `"b"`, 1), hcl + "---\n" + hcl, json + "\n" + json, "[" + json + "]"} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), "a file holds one entry") {
			t.Errorf("%s\ngot %v", text, err)
		}
	}
}

// Keys that differ only in case or underscores are a repeated field, but not in a map.
func TestMapsKeepBothSpellings(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var check func(reflect.Type)
	check = func(typ reflect.Type) {
		for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
			typ = typ.Elem()
		}
		if typ.Kind() != reflect.Struct || seen[typ] {
			return
		}
		seen[typ] = true
		for f := range typ.Fields() {
			isComputed := typ == reflect.TypeFor[configentry.BoundGateway]() // only servers write this kind
			if f.Type.Kind() == reflect.Map && !isComputed && textfile.Fields.Below(f.Name) != textfile.MapKeys {
				t.Errorf("%s.%s is a map: list it in textfile.KeyKind.Below", typ, f.Name)
			}
			check(f.Type)
		}
	}
	for _, kind := range configentry.Kinds() {
		content, err := (&configentry.Entry{Kind: kind, Text: "{}"}).Content()
		if err != nil {
			t.Fatal(err)
		}
		check(reflect.TypeOf(content))
	}
}
