package apidoc

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
)

// A schema is the subset of JSON Schema that the API needs. The zero value allows any JSON.
type schema struct {
	ref         string // the name of a shared schema
	kind        string // a JSON Schema type
	format      string
	constant    string
	description string
	nullable    bool
	fields      []field   // of an object with fixed keys
	element     *schema   // of an array, or of an object with arbitrary keys
	anyOf       []*schema // alternatives
	byKind      object    // the reference to the alternative for each value of the field Kind
}

type field struct {
	name   string
	schema *schema
}

const schemaPrefix = "#/components/schemas/"

// numberFormats has the format of each numeric type. Generators use 32 bits for any other format, also for uint64.
var numberFormats = map[string]string{"integer": "int64", "number": "double"}

// MarshalJSON encodes s as in OpenAPI 3.1.
func (s *schema) MarshalJSON() ([]byte, error) {
	out := object{}
	switch {
	case s.ref != "" && s.nullable:
		out["anyOf"] = []*schema{{ref: s.ref}, {kind: "null"}}
	case s.ref != "":
		out["$ref"] = schemaPrefix + s.ref
	case s.anyOf != nil:
		out["anyOf"] = s.anyOf
	case s.kind != "" && s.nullable:
		out["type"] = []string{s.kind, "null"}
	case s.kind != "":
		out["type"] = s.kind
	}
	switch {
	case s.kind == "array":
		out["items"] = s.element
	case s.element != nil && reflect.ValueOf(*s.element).IsZero():
		out["additionalProperties"] = true
	case s.element != nil:
		out["additionalProperties"] = s.element
	case s.kind == "object":
		properties := object{}
		for _, f := range s.fields {
			properties[f.name] = f.schema
			if f.schema.constant != "" { // a discriminator must be required
				out["required"] = []string{f.name}
			}
		}
		out["properties"] = properties
	}
	if s.constant != "" {
		out["enum"] = []string{s.constant}
	}
	if s.byKind != nil {
		out["discriminator"] = object{"propertyName": "Kind", "mapping": s.byKind}
	}
	out.setText("format", cmp.Or(numberFormats[s.kind], s.format))
	out.setText("description", s.description)
	return json.Marshal(out)
}

// An object is a JSON object.
type object map[string]any

func (o object) setText(key, text string) {
	if text != "" {
		o[key] = text
	}
}

// A schemaSet derives schemas from Go types by the rules of encoding/json. Its methods panic on a type that they cannot describe.
type schemaSet struct {
	shared   map[string]*schema
	types    map[string]reflect.Type // the type behind each shared schema
	comments *commentIndex
}

// newSchemaSet returns a set that takes field descriptions from the module's source in the directory root.
func newSchemaSet(root string) *schemaSet {
	return &schemaSet{shared: map[string]*schema{}, types: map[string]reflect.Type{}, comments: newCommentIndex(root)}
}

// body returns the schema of a declared body. It allows null only for a nil pointer or slice.
func (set *schemaSet) body(value any) *schema {
	v := reflect.ValueOf(value)
	s := set.of(v.Type())
	s.nullable = s.nullable && v.IsNil()
	return s
}

// of returns a new schema for t. A defined struct type becomes a reference to a shared schema.
func (set *schemaSet) of(t reflect.Type) *schema {
	if t.Kind() == reflect.Pointer {
		s := set.of(t.Elem())
		s.nullable = true
		return s
	}
	if s := set.custom(t); s != nil {
		return s
	}
	switch t.Kind() {
	case reflect.Bool:
		return &schema{kind: "boolean"}
	case reflect.String:
		return &schema{kind: "string"}
	case reflect.Float32, reflect.Float64:
		return &schema{kind: "number"}
	case reflect.Interface:
		return &schema{}
	case reflect.Map:
		return &schema{kind: "object", element: set.element(t), nullable: true}
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			return &schema{kind: "string", format: "byte", nullable: true}
		}
		return &schema{kind: "array", element: set.element(t), nullable: t.Kind() == reflect.Slice}
	case reflect.Struct:
		if t.Name() == "" {
			return set.object(t)
		}
		return set.share(schemaName(t), t, func() *schema { return set.object(t) })
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64, reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return &schema{kind: "integer"}
	}
	panic(fmt.Sprintf("%v has no JSON form", t))
}

// element returns the schema of a collection's elements. The API never puts a nil pointer into a collection.
func (set *schemaSet) element(collection reflect.Type) *schema {
	return set.of(indirect(collection.Elem()))
}

func indirect(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// share returns a reference to the schema of t, which it builds on first use.
func (set *schemaSet) share(name string, t reflect.Type, build func() *schema) *schema {
	other, known := set.types[name]
	if known && other != t {
		panic(fmt.Sprintf("%v and %v would both be named %s", t, other, name))
	}
	if !known {
		set.types[name] = t // first, because a type may refer to itself
		set.shared[name] = build()
	}
	return &schema{ref: name}
}

// packagePrefixes replaces the package names that would mean little to a client.
var packagePrefixes = map[string]string{
	"httpapi": "", "store": "ACL", "acl": "ACL", "kv": "KV", "ca": "CA", "configentry": "Config", "discoverychain": "Discovery",
	"preparedquery": "Prepared", "history": "KVHistory", "revision": "KV", "replication": "KVReplication", "raftstore": "Raft",
	"timeline": "Health", "userevent": "User", "telemetry": "Metrics", "replicator": "Replication",
}

func schemaName(t reflect.Type) string {
	pkg := path.Base(t.PkgPath())
	prefix, ok := packagePrefixes[pkg]
	if !ok {
		prefix = capitalize(pkg)
	}
	return prefix + strings.TrimPrefix(capitalize(t.Name()), prefix)
}

func capitalize(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// object returns the schema of a struct. The fields of an embedded struct are promoted, unless the outer struct has their names.
func (set *schemaSet) object(t reflect.Type) *schema {
	s := &schema{kind: "object"}
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		switch {
		case tag == "-":
		case f.Anonymous && name == "" && indirect(f.Type).Kind() == reflect.Struct:
			for _, promoted := range set.object(indirect(f.Type)).fields {
				if s.field(promoted.name) == nil {
					s.fields = append(s.fields, promoted)
				}
			}
		case f.IsExported():
			value := set.of(f.Type)
			value.nullable = value.nullable && !strings.Contains(options, "omit")
			value.description = set.comments.of(t, f.Name)
			if f.Name == "ExpirationTime" { // an update must repeat it exactly, but Python rounds a date-time to microseconds
				value.format = "rfc3339"
			}
			s.set(cmp.Or(name, f.Name), value)
		}
	}
	return s
}

func (s *schema) field(name string) *schema {
	if i := slices.IndexFunc(s.fields, func(f field) bool { return f.name == name }); i >= 0 {
		return s.fields[i].schema
	}
	return nil
}

// set adds or replaces a field.
func (s *schema) set(name string, value *schema) {
	if old := s.field(name); old != nil {
		*old = *value
		return
	}
	s.fields = append(s.fields, field{name, value})
}

// hasCustomJSON reports whether encoding/json calls a method of t instead of following its structure.
func hasCustomJSON(t reflect.Type) bool {
	return slices.ContainsFunc([]reflect.Type{
		reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextMarshaler](),
	}, reflect.PointerTo(t).Implements)
}
