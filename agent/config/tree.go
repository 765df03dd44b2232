package config

import "strings"

// A kind is the type of a parsed value.
type kind uint8

const (
	nullKind kind = iota
	stringKind
	numberKind
	boolKind
	listKind
	objectKind
)

// describe names the kind in messages.
func (k kind) describe() string {
	return [...]string{"null", "a string", "a number", "true or false", "a list", "an object"}[k]
}

// A value is a parsed value and its line number. HCL, JSON and flags are all converted to values, so that they share one decoder.
type value struct {
	kind   kind
	line   int
	text   string   // for a string, or a number's literal text
	flag   bool     // for a bool
	list   []*value // for a list
	fields []field  // for an object, in file order; HCL blocks may repeat a name

	writtenKey string // the key in the source, if the value is decoded under another one
}

// A field is one key of an object.
type field struct {
	name  string
	line  int
	value *value
}

// clone returns a deep copy.
func (v *value) clone() *value {
	c := *v
	c.list, c.fields = nil, nil
	for _, item := range v.list {
		c.list = append(c.list, item.clone())
	}
	for _, f := range v.fields {
		f.value = f.value.clone()
		c.fields = append(c.fields, f)
	}
	return &c
}

// extract removes and returns the values at a dotted path. It also removes parent objects that become empty.
func (v *value) extract(path string) []field {
	head, rest, nested := strings.Cut(path, ".")
	var taken []field
	for _, object := range v.objects() {
		remaining := object.fields[:0]
		for _, f := range object.fields {
			switch {
			case strings.EqualFold(f.name, path):
				taken = append(taken, f)
			case nested && strings.EqualFold(f.name, head):
				found := f.value.extract(rest)
				taken = append(taken, found...)
				if len(found) == 0 || !f.value.isEmpty() {
					remaining = append(remaining, f)
				}
			default:
				remaining = append(remaining, f)
			}
		}
		object.fields = remaining
	}
	return taken
}

// isEmpty reports whether an object, or every object in a list, has no fields.
func (v *value) isEmpty() bool {
	for _, object := range v.objects() {
		if len(object.fields) > 0 {
			return false
		}
	}
	return true
}

// objects returns v if it is an object, or the objects in v if it is a list.
func (v *value) objects() []*value {
	switch v.kind {
	case objectKind:
		return []*value{v}
	case listKind:
		var all []*value
		for _, e := range v.list {
			if e.kind == objectKind {
				all = append(all, e)
			}
		}
		return all
	}
	return nil
}

// nest wraps a value in the objects of a dotted path.
func nest(path string, v *value) field {
	head, rest, nested := strings.Cut(path, ".")
	if nested {
		inner := nest(rest, v)
		v = &value{kind: objectKind, line: v.line, fields: []field{inner}}
	}
	return field{name: head, line: v.line, value: v}
}

// plain returns the value as encoding/json would decode it, for free-form keys. Repeated blocks become a list.
func (v *value) plain() any {
	switch v.kind {
	case stringKind:
		return v.text
	case numberKind:
		return number(v.text)
	case boolKind:
		return v.flag
	case listKind:
		list := make([]any, len(v.list))
		for i, e := range v.list {
			list[i] = e.plain()
		}
		return list
	case objectKind:
		return v.plainObject()
	}
	return nil
}

func (v *value) plainObject() map[string]any {
	object := make(map[string]any, len(v.fields))
	repeated := map[string]bool{}
	for _, f := range v.fields {
		p := f.value.plain()
		earlier, exists := object[f.name]
		switch {
		case exists && repeated[f.name]:
			object[f.name] = append(earlier.([]any), p)
		case exists && f.value.kind == objectKind:
			object[f.name], repeated[f.name] = []any{earlier, p}, true
		default:
			object[f.name] = p
		}
	}
	return object
}
