package consulsnap

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tinylib/msgp/msgp"
)

// Fields is a decoded struct, keyed by Consul's field names. Each value is nil, bool, int64, uint64, float64, string, []any or
// map[string]any.
type Fields map[string]any

// Fields decodes the row, which must be a struct.
func (r *Row) Fields() (Fields, error) {
	all, err := r.Structs()
	if err == nil && len(all) != 1 {
		err = fmt.Errorf("%w: a row of kind %s is not a struct", ErrDamaged, r.Kind)
	}
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// Structs decodes the row, which must be a struct or, like the Coordinates row, a list of structs.
func (r *Row) Structs() ([]Fields, error) {
	v, err := r.Value()
	if err != nil {
		return nil, err
	}
	list, ok := v.([]any)
	if !ok {
		list = []any{v}
	}
	all := make([]Fields, len(list))
	for i := range list {
		m, ok := list[i].(map[string]any)
		if !ok {
			return nil, fmt.Errorf("%w: a row of kind %s is not a struct", ErrDamaged, r.Kind)
		}
		all[i] = m
	}
	return all, nil
}

// Value decodes the row.
func (r *Row) Value() (any, error) {
	d := decoder{remaining: maxValues}
	v, rest, err := d.value(r.Raw, maxDepth)
	if err == nil && r.Kind == ConfigEntry {
		if s, ok := v.(string); ok { // a config entry is a string that holds more MessagePack
			v, rest, err = d.entry([]byte(s))
		}
	}
	if err == nil && len(rest) > 0 {
		err = errors.New("more than one value")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: a row of kind %s: %w", ErrDamaged, r.Kind, err)
	}
	return v, nil
}

// A decoder decodes one row. remaining is the number of values that it may still decode.
type decoder struct{ remaining int }

// entry decodes a config entry: its kind, followed by a request that contains the entry.
func (d *decoder) entry(b []byte) (any, []byte, error) {
	kind, b, err := d.value(b, 1)
	if err != nil {
		return nil, b, err
	}
	v, b, err := d.value(b, maxDepth)
	if err != nil {
		return nil, b, err
	}
	request, _ := v.(map[string]any)
	v = request["Entry"]
	if packed, ok := v.(string); ok && len(b) == 0 { // proxy-defaults is encoded once more
		if v, b, err = d.value([]byte(packed), maxDepth); err != nil {
			return nil, b, err
		}
	}
	entry, ok := v.(map[string]any)
	if !ok {
		return nil, b, errors.New("missing entry")
	}
	entry["Kind"] = kind // mesh and exported-services have no such field
	return entry, b, nil
}

func (d *decoder) value(b []byte, depth int) (v any, rest []byte, err error) {
	if d.remaining--; d.remaining < 0 || depth == 0 {
		return nil, b, errors.New("too many values, or too deep")
	}
	switch msgp.NextType(b) {
	case msgp.NilType:
		rest, err = msgp.ReadNilBytes(b)
	case msgp.BoolType:
		v, rest, err = msgp.ReadBoolBytes(b)
	case msgp.IntType:
		v, rest, err = msgp.ReadInt64Bytes(b)
	case msgp.UintType:
		v, rest, err = msgp.ReadUint64Bytes(b)
	case msgp.Float32Type, msgp.Float64Type:
		v, rest, err = msgp.ReadFloat64Bytes(b)
	case msgp.StrType:
		v, rest, err = msgp.ReadStringBytes(b)
	case msgp.BinType:
		var bin []byte
		bin, rest, err = msgp.ReadBytesZC(b)
		v = string(bin)
	case msgp.ArrayType:
		return d.list(b, depth)
	case msgp.MapType:
		return d.fields(b, depth)
	default:
		return nil, b, fmt.Errorf("unsupported value type %s", msgp.NextType(b))
	}
	return v, rest, err
}

func (d *decoder) list(b []byte, depth int) (any, []byte, error) {
	n, b, err := msgp.ReadArrayHeaderBytes(b)
	if err != nil {
		return nil, b, err
	}
	if int(n) > len(b) {
		return nil, b, errors.New("a list is longer than its row")
	}
	list := make([]any, 0, min(int(n), maxPrealloc))
	for range n {
		var v any
		if v, b, err = d.value(b, depth-1); err != nil {
			return nil, b, err
		}
		list = append(list, v)
	}
	return list, b, nil
}

func (d *decoder) fields(b []byte, depth int) (any, []byte, error) {
	n, b, err := msgp.ReadMapHeaderBytes(b)
	if err != nil {
		return nil, b, err
	}
	if int(n) > len(b) {
		return nil, b, errors.New("a map is longer than its row")
	}
	fields := make(map[string]any, min(int(n), maxPrealloc))
	for range n {
		var key, v any
		if key, b, err = d.value(b, min(depth-1, 2)); err != nil {
			return nil, b, err
		}
		if service, ok := key.(map[string]any); ok { // the Services of bound-api-gateway have struct keys
			key = service["Name"]
		}
		name, ok := key.(string)
		if !ok {
			return nil, b, errors.New("map key is not a string")
		}
		if v, b, err = d.value(b, depth-1); err != nil {
			return nil, b, err
		}
		fields[name] = v
	}
	return fields, b, nil
}

// String returns a string or byte slice field, or "" if it is absent.
func (f Fields) String(name string) string {
	s, _ := f[name].(string)
	return s
}

// Uint returns an integer field, or 0 if it is absent or negative.
func (f Fields) Uint(name string) uint64 {
	switch n := f[name].(type) {
	case uint64:
		return n
	case int64:
		return uint64(max(n, 0))
	}
	return 0
}

// Bool returns a boolean field, or false if it is absent.
func (f Fields) Bool(name string) bool {
	b, _ := f[name].(bool)
	return b
}

// Struct returns a nested struct, or nil if it is absent.
func (f Fields) Struct(name string) Fields {
	m, _ := f[name].(map[string]any)
	return m
}

// Structs returns the structs of a list field.
func (f Fields) Structs(name string) []Fields {
	list, _ := f[name].([]any)
	var all []Fields
	for _, v := range list {
		if m, ok := v.(map[string]any); ok {
			all = append(all, m)
		}
	}
	return all
}

// binaryTimeSize is the length of a binary timestamp. It is a byte longer if the UTC offset has seconds.
const binaryTimeSize = 15

// Time returns a timestamp field in UTC, or the zero Time if it is absent.
func (f Fields) Time(name string) (time.Time, error) {
	s := f.String(name)
	if s == "" {
		return time.Time{}, nil
	}
	var t time.Time
	if len(s) < binaryTimeSize || t.UnmarshalBinary([]byte(s)) != nil {
		return t, fmt.Errorf("%w: %s is not a timestamp", ErrDamaged, name)
	}
	return t.UTC(), nil
}

// Times converts the named timestamp fields to RFC 3339 strings in place, and deletes those that are zero.
func (f Fields) Times(names ...string) error {
	for _, name := range names {
		t, err := f.Time(name)
		if err != nil {
			return err
		}
		if delete(f, name); !t.IsZero() {
			f[name] = t.Format(time.RFC3339Nano)
		}
	}
	return nil
}

// Bytes converts the named byte slice fields to base64 in place, as encoding/json expects.
func (f Fields) Bytes(names ...string) {
	for _, name := range names {
		if s, ok := f[name].(string); ok {
			f[name] = base64.StdEncoding.EncodeToString([]byte(s))
		}
	}
}

// Into decodes the fields into v through JSON. It ignores fields that v does not have.
func (f Fields) Into(v any) error {
	text, err := json.Marshal(f)
	if err == nil {
		err = json.Unmarshal(text, v)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

// JSON decodes the row for display as JSON. Binary strings become timestamps, IP addresses or base64.
func (r *Row) JSON() (any, error) {
	v, err := r.Value()
	if err != nil {
		return nil, err
	}
	if e, ok := v.(map[string]any); ok && r.Kind == KVS {
		Fields(e).Bytes("Value")
	}
	return printable(v), nil
}

func printable(v any) any {
	switch v := v.(type) {
	case string:
		if utf8.ValidString(v) && !strings.ContainsRune(v, 0) {
			return v
		}
		var t time.Time
		if (len(v) == binaryTimeSize || len(v) == binaryTimeSize+1) && t.UnmarshalBinary([]byte(v)) == nil {
			return t.UTC().Format(time.RFC3339Nano)
		}
		if ip, ok := netip.AddrFromSlice([]byte(v)); ok {
			return ip.Unmap().String()
		}
		return base64.StdEncoding.EncodeToString([]byte(v))
	case []any:
		for i := range v {
			v[i] = printable(v[i])
		}
	case map[string]any:
		for k := range v {
			v[k] = printable(v[k])
		}
	}
	return v
}
