package config

import (
	"reflect"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/foundation/spelling"
)

// A schema lists the keys of one struct type, including those of inlined structs.
type schema struct {
	keys    []keyField
	byName  map[string]int
	aliases map[string]string
	loose   bool // ignore underscores in keys, as well as case
}

// A keyField is one key and the field that it sets.
type keyField struct {
	name  string
	index []int
}

func (d *decoder) schemaOf(t reflect.Type) *schema {
	s := d.schemas[t]
	if s == nil {
		s = newSchema(t)
		d.schemas[t] = s
	}
	return s
}

func newSchema(t reflect.Type) *schema {
	s := &schema{byName: map[string]int{}, loose: t.PkgPath() == reflect.TypeFor[catalog.CheckDefinition]().PkgPath()}
	if t == reflect.TypeFor[catalog.CheckDefinition]() {
		s.aliases = map[string]string{"scriptargs": "args", "checkid": "id"}
	}
	s.add(t, nil)
	return s
}

// add collects the keys of a struct. A tag is `config:"name"`, `config:",inline"` for a struct whose keys belong to
// the level above, or `config:"-"` for a field that no key sets.
func (s *schema) add(t reflect.Type, at []int) {
	for i := range t.NumField() {
		f := t.Field(i)
		name, option, _ := strings.Cut(f.Tag.Get("config"), ",")
		index := append(slices.Clone(at), i)
		switch {
		case option == "inline":
			s.add(f.Type, index)
		case name != "" && name != "-":
			s.byName[name] = len(s.keys)
			s.keys = append(s.keys, keyField{name: name, index: index})
		}
	}
}

// find looks up a key, ignoring case. For catalog types it also ignores underscores.
func (s *schema) find(name string) (keyField, bool) {
	if i, ok := s.byName[name]; ok {
		return s.keys[i], true
	}
	if alias, ok := s.aliases[foldKey(name)]; ok {
		name = alias
	}
	for _, k := range s.keys {
		if strings.EqualFold(k.name, name) || s.loose && foldKey(k.name) == foldKey(name) {
			return k, true
		}
	}
	return keyField{}, false
}

func foldKey(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// hint suggests keys similar to an unknown one, or lists all keys if there are few.
func (s *schema) hint(name string) string {
	best, distance := "", 3
	if len(name) < 5 {
		distance = 2
	}
	for _, k := range s.keys {
		if n := spelling.Distance(foldKey(name), foldKey(k.name)); n < distance {
			best, distance = k.name, n
		}
	}
	if best != "" {
		return "did you mean " + best + "?"
	}
	if block, _, dotted := strings.Cut(name, "."); dotted {
		if _, ok := s.find(block); ok {
			return "dots stand for nested blocks or JSON objects, in HCL: " +
				strings.ReplaceAll(name, ".", " { ") + " = ..." + strings.Repeat(" }", strings.Count(name, "."))
		}
	}
	if parts := s.containing(name); len(parts) > 0 && len(parts) < 5 {
		return "did you mean " + strings.Join(parts, ", or ") + "?"
	}
	if len(s.keys) > 20 {
		return "see docs/reference/config.md for all keys"
	}
	names := make([]string, len(s.keys))
	for i, k := range s.keys {
		names[i] = k.name
	}
	return "allowed here: " + strings.Join(names, ", ")
}

// containing returns the keys that contain word.
func (s *schema) containing(word string) []string {
	var names []string
	for _, k := range s.keys {
		if len(word) > 3 && strings.Contains(foldKey(k.name), foldKey(word)) {
			names = append(names, k.name)
		}
	}
	return names
}

// walk calls f for each leaf key of a struct, in field order.
func walk(v reflect.Value, prefix string, f func(key string, field reflect.StructField, v reflect.Value)) {
	for i := range v.NumField() {
		field := v.Type().Field(i)
		name, option, _ := strings.Cut(field.Tag.Get("config"), ",")
		switch {
		case option == "inline":
			walk(v.Field(i), prefix, f)
		case name == "" || name == "-":
		case field.Type.Kind() == reflect.Struct && field.Type != timeType:
			walk(v.Field(i), prefix+name+".", f)
		default:
			f(prefix+name, field, v.Field(i))
		}
	}
}
