package consulexport

import (
	"encoding/json"
	"io"
	"maps"
	"reflect"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"lictor/catalog"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
	"lictor/internal/session"
	"lictor/internal/snapshot/consulsnap"
	"lictor/kv"
)

// fields is a struct in Consul's encoding: a map by field name.
type fields = map[string]any

// lictorOnly lists the fields that Consul 1.21 does not store, each with its description in Export.Omitted. Fields without a
// description hold no user data and are not reported. A target version that has a field's feature in fieldFeatures gets the field.
var lictorOnly = map[reflect.Type]map[string]string{
	reflect.TypeFor[kv.Entry]():                    {"TTL": "KV TTLs (the keys are exported and no longer expire)"},
	reflect.TypeFor[catalog.Instance]():            {"Node": "", "Ports": "Named ports of services (the default port is exported)"},
	reflect.TypeFor[catalog.Connect]():             {"SidecarService": "", "PeerMeta": ""},
	reflect.TypeFor[catalog.Expose]():              {"Port": "Proxy.Expose.Port of services"},
	reflect.TypeFor[session.Session]():             {"NullNodeChecks": "", "Agent": ""},
	reflect.TypeFor[aclstore.AuthMethod]():         {"LoginKey": ""},
	reflect.TypeFor[configentry.ServiceSettings](): {"MaxRequestHeadersKB": "MaxRequestHeadersKB of service-defaults"},
	reflect.TypeFor[configentry.APIListener]():     {"MaxRequestHeadersKB": "MaxRequestHeadersKB of API gateway listeners"},
}

// An encoder writes rows in the format that package consulsnap reads. It retains the first error.
type encoder struct {
	out     io.Writer
	omitted map[string]int
	version consulversion.Version // the target; zero for none
	codec   *codec.Encoder
	err     error
}

func newEncoder(out io.Writer, omitted map[string]int) *encoder {
	handle := &codec.MsgpackHandle{PositiveIntUnsigned: true} // Without WriteExt, bytes are written as strings, as in Consul.
	handle.Canonical = true
	return &encoder{out: out, omitted: omitted, codec: codec.NewEncoderBytes(new([]byte), handle)}
}

func (e *encoder) check(err error) {
	if e.err == nil {
		e.err = err
	}
}

// pack returns the MessagePack encoding of v.
func (e *encoder) pack(v any) (packed []byte) {
	e.codec.ResetBytes(&packed)
	e.check(e.codec.Encode(v))
	return packed
}

func (e *encoder) write(v any) {
	_, err := e.out.Write(e.pack(v))
	e.check(err)
}

func (e *encoder) row(kind consulsnap.Kind, v any) {
	_, err := e.out.Write([]byte{byte(kind)})
	e.check(err)
	e.write(v)
}

// fields converts a pointer to a struct. Zero fields are left out, and embedded structs are flattened.
func (e *encoder) fields(row any) fields { return e.structFields(reflect.ValueOf(row).Elem()) }

func (e *encoder) structFields(v reflect.Value) fields {
	out, skip := fields{}, lictorOnly[v.Type()]
	features := fieldFeatures[v.Type()]
	for i := range v.NumField() {
		field, value := v.Type().Field(i), v.Field(i)
		description, skipped := skip[field.Name]
		feature, dated := features[field.Name]
		switch {
		case !field.IsExported() || value.IsZero():
		case dated && e.version.Has(feature):
			out[field.Name] = e.value(value)
		case description != "":
			e.omitted[description]++
		case skipped:
		case dated:
			if isSet(value) {
				e.omitted["Values of "+v.Type().Name()+"."+field.Name]++
			}
		case field.Anonymous:
			maps.Copy(out, e.structFields(value))
		default:
			out[field.Name] = e.value(value)
		}
	}
	return out
}

// value reduces v to built-in types, so that no marshaling method changes its encoding. Durations become nanoseconds.
func (e *encoder) value(v reflect.Value) any {
	if !v.IsValid() {
		return nil
	}
	switch x := v.Interface().(type) {
	case string, bool, []byte, float32, float64:
		return x
	case time.Time:
		return e.time(x)
	case acl.Timestamp:
		return e.time(x.Time())
	case aclstore.TemplateVariables: // with an empty name too, as Consul writes it
		return fields{"Name": x.Name}
	case aclstore.Document:
		var config fields
		if len(x) > 0 {
			e.check(json.Unmarshal(x, &config))
		}
		return config
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer, kind == reflect.Interface:
		return e.value(v.Elem())
	case kind == reflect.Struct:
		return e.structFields(v)
	case kind == reflect.Slice:
		return e.list(v)
	case kind == reflect.Map:
		out := make(fields, v.Len())
		for key, item := range v.Seq2() {
			out[key.String()] = e.value(item)
		}
		return out
	case v.CanInt():
		return v.Int()
	}
	return v.Interface()
}

// list drops nil pointers, which a JSON null leaves in a list of structs.
func (e *encoder) list(v reflect.Value) []any {
	out := make([]any, 0, v.Len())
	for _, item := range v.Seq2() {
		if item.Kind() != reflect.Pointer || !item.IsNil() {
			out = append(out, e.value(item))
		}
	}
	return out
}

func (e *encoder) time(t time.Time) []byte {
	packed, err := t.UTC().MarshalBinary()
	e.check(err)
	return packed
}
