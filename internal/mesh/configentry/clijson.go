package configentry

import (
	"encoding/json"
	"reflect"
	"slices"
)

// CLIJSON converts an entry from the JSON of the HTTP API to the JSON that "config read" prints. Consul's CLI drops the
// hash and omits other empty fields than its server does; the struct tags cli:"omitempty" and cli:"always" mark them.
func CLIJSON(kind string, response []byte) ([]byte, error) {
	c := newContent(kind)
	if c == nil {
		return nil, unknownKind(kind)
	}
	type head struct {
		Kind string
		Name string `json:",omitempty"`
	}
	type tail struct{ CreateIndex, ModifyIndex uint64 }
	fields := slices.Concat(cliFields(reflect.TypeFor[head]()), cliFields(reflect.TypeOf(c).Elem()), cliFields(reflect.TypeFor[tail]()))
	entry := reflect.New(reflect.StructOf(fields)).Interface()
	if err := json.Unmarshal(response, entry); err != nil {
		return nil, err
	}
	return json.Marshal(entry)
}

// cliFields returns the fields of a struct with the cli tags turned into json tags, at every depth.
func cliFields(t reflect.Type) []reflect.StructField {
	fields := reflect.VisibleFields(t)
	for i, f := range fields {
		fields[i].Type = cliType(f.Type)
		switch f.Tag.Get("cli") {
		case "omitempty":
			fields[i].Tag = `json:",omitempty"`
		case "always":
			fields[i].Tag = ""
		}
	}
	return fields
}

func cliType(t reflect.Type) reflect.Type {
	switch k := t.Kind(); {
	case k == reflect.Pointer:
		return reflect.PointerTo(cliType(t.Elem()))
	case k == reflect.Slice:
		return reflect.SliceOf(cliType(t.Elem()))
	case k == reflect.Map:
		return reflect.MapOf(t.Key(), cliType(t.Elem()))
	case k == reflect.Struct && t != timeType:
		return reflect.StructOf(cliFields(t))
	}
	return t
}
