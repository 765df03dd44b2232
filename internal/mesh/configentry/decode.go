package configentry

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/decoding"
	"lictor/internal/foundation/inputlimit"
	"lictor/internal/foundation/shorten"
	"lictor/internal/snapshot/consulsnap"
)

// decode copies a raw entry into a struct as leniently as Consul does: keys ignore case and underscores, numbers and strings
// convert to each other, a single value counts as a list of one, and null leaves a field unset. With strict, unknown keys are
// errors.
func decode(src map[string]any, dst any, strict bool) error {
	return new(decoder).decode(src, dst, strict)
}

func (d *decoder) decode(src map[string]any, dst any, strict bool) error {
	d.fields(src, reflect.ValueOf(dst).Elem(), "")
	slices.Sort(d.typeErrors)
	slices.Sort(d.unknown)
	switch {
	case d.typeErrors.full():
		return fmt.Errorf("more than %d errors decoding, including:\n\n* %s", inputlimit.MaxErrors, strings.Join(d.typeErrors[:inputlimit.MaxErrors], "\n* "))
	case len(d.typeErrors) > 0:
		return fmt.Errorf("%d error(s) decoding:\n\n* %s", len(d.typeErrors), strings.Join(d.typeErrors, "\n* "))
	case strict && len(d.unknown) > 0:
		return errors.New(inputlimit.FormatErrors(d.unknown))
	}
	return nil
}

// A decoder stops once typeErrors is full. Unknown keys do not stop it, because they may be ignored.
type decoder struct {
	typeErrors, unknown errorList
	onUnknown           func(path string) // optional; also gets the keys beyond the limit of unknown
}

func (d *decoder) unknownKey(path, detail string) {
	d.unknown.addf("invalid config key %q%s", path, detail)
	if d.onUnknown != nil {
		d.onUnknown(path)
	}
}

// pathPart shortens a key for use in the path of a value, which is copied for every value below it.
func pathPart(key string) string {
	const limit = 256
	return shorten.WithEllipsis(key, limit)
}

func (d *decoder) mismatch(at, want string, v any) {
	d.typeErrors.addf("'%s' expected %s, got %s", at, want, describeValue(v))
}

// describeValue names the type of a raw value. It does not quote the value, which may be a secret in the wrong place.
func describeValue(v any) string {
	if _, isNumber := v.(json.Number); isNumber {
		return "a number"
	}
	switch reflect.ValueOf(v).Kind() {
	case reflect.Slice:
		return "a list or a block"
	case reflect.Map:
		return "a map"
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "a boolean"
	}
	return "a number"
}

func fold(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

// field returns the struct field that a key refers to, or the zero Value.
func field(s reflect.Value, name string) reflect.Value {
	t, folded := s.Type(), fold(name)
	for i := range t.NumField() {
		if f := t.Field(i); fold(f.Name) == folded || f.Tag.Get("alias") == name {
			return s.Field(i)
		}
	}
	return reflect.Value{}
}

func (d *decoder) fields(src map[string]any, dst reflect.Value, at string) {
	for name, v := range src {
		path := pathPart(name)
		if at != "" {
			path = at + "." + path
		}
		f := field(dst, name)
		switch {
		case f.IsValid():
			d.value(v, f, path)
		case fold(name) == "namespace" || fold(name) == "partition":
			if tenancy, _ := v.(string); !consulsnap.IncludesDefault(tenancy) {
				d.unknownKey(path, ": "+onlyDefault)
			}
		case newerField(dst.Type(), name) != nil:
			if isUnset := newerField(dst.Type(), name); !isUnset(v) {
				d.unknownKey(path, ": this setting of newer Consul versions is not supported")
			}
		default:
			d.unknownKey(path, "")
		}
	}
}

var (
	durationType = reflect.TypeFor[catalog.Duration]()
	numberType   = reflect.TypeFor[Nanoseconds]()
	timeType     = reflect.TypeFor[time.Time]()
)

func (d *decoder) value(v any, dst reflect.Value, at string) {
	if v == nil || d.typeErrors.full() {
		return
	}
	switch dst.Type() {
	case durationType, numberType:
		d.duration(v, dst, at)
		return
	case timeType:
		t, err := time.Parse(time.RFC3339Nano, fmt.Sprint(v))
		if err != nil {
			d.typeErrors.addf("error decoding '%s': expected %s", at, decoding.Time)
			return
		}
		dst.Set(reflect.ValueOf(t))
		return
	}
	switch dst.Kind() {
	case reflect.Pointer:
		ptr := reflect.New(dst.Type().Elem())
		d.value(v, ptr.Elem(), at)
		dst.Set(ptr)
	case reflect.Struct:
		if m, ok := asMap(v); ok {
			d.fields(m, dst, at)
		} else {
			d.mismatch(at, "a map", v)
		}
	case reflect.Slice:
		d.list(v, dst, at)
	case reflect.Map:
		d.entries(v, dst, at)
	case reflect.Interface:
		dst.Set(reflect.ValueOf(unwrapBlocks(v)))
	default:
		d.scalar(v, dst, at)
	}
}

// asMap returns v as a map. HCL yields a block as a list of one map.
func asMap(v any) (map[string]any, bool) {
	switch m := v.(type) {
	case map[string]any:
		return m, true
	case []map[string]any:
		if len(m) == 1 {
			return m[0], true
		}
	case []any:
		if len(m) == 1 {
			block, ok := m[0].(map[string]any)
			return block, ok
		}
	}
	return nil, false
}

// mergeBlocks reads a map. HCL yields a list of maps for repeated blocks, such as Subsets "v1" {} Subsets "v2" {}.
func mergeBlocks(v any) (map[string]any, bool) {
	blocks := reflect.ValueOf(v)
	if blocks.Kind() != reflect.Slice {
		return asMap(v)
	}
	all := map[string]any{}
	for i := range blocks.Len() {
		block, ok := blocks.Index(i).Interface().(map[string]any)
		if !ok {
			return nil, false
		}
		maps.Copy(all, block)
	}
	return all, true
}

// unwrapBlocks recursively replaces HCL's single-element block lists with their maps.
func unwrapBlocks(v any) any {
	switch v := v.(type) {
	case []map[string]any:
		if len(v) == 1 {
			return unwrapBlocks(v[0])
		}
		list := make([]any, len(v))
		for i := range v {
			list[i] = unwrapBlocks(v[i])
		}
		return list
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = unwrapBlocks(v[i])
		}
		return list
	case map[string]any:
		m := make(map[string]any, len(v))
		for k := range v {
			m[k] = unwrapBlocks(v[k])
		}
		return m
	}
	return v
}

func (d *decoder) list(v any, dst reflect.Value, at string) {
	from := reflect.ValueOf(v)
	if from.Kind() != reflect.Slice {
		if dst.Type().Elem().Kind() == reflect.Uint8 {
			dst.SetBytes([]byte(fmt.Sprint(v)))
			return
		}
		from = reflect.ValueOf([]any{v})
	}
	list := reflect.MakeSlice(dst.Type(), from.Len(), from.Len())
	for i := 0; i < from.Len() && !d.typeErrors.full(); i++ {
		d.value(from.Index(i).Interface(), list.Index(i), fmt.Sprintf("%s[%d]", at, i))
	}
	dst.Set(list)
}

func (d *decoder) entries(v any, dst reflect.Value, at string) {
	from, ok := mergeBlocks(v)
	if !ok {
		d.mismatch(at, "a map", v)
		return
	}
	m := reflect.MakeMap(dst.Type())
	for k, item := range from {
		e := reflect.New(dst.Type().Elem()).Elem()
		d.value(item, e, fmt.Sprintf("%s[%s]", at, pathPart(k)))
		if e.Kind() == reflect.Interface && e.IsNil() {
			e.SetZero()
		}
		m.SetMapIndex(reflect.ValueOf(k), e)
	}
	dst.Set(m)
}

func (d *decoder) duration(v any, dst reflect.Value, at string) {
	switch v := v.(type) {
	case string:
		var t catalog.Duration
		if err := t.UnmarshalText([]byte(v)); err != nil {
			d.typeErrors.addf("error decoding '%s': %v", at, err)
			return
		}
		dst.SetInt(int64(t))
	case float64, int, int64, uint64, json.Number:
		d.scalar(v, dst, at)
	default:
		d.mismatch(at, decoding.Duration, v)
	}
}

// scalar decodes a string, number or boolean, converting between them as needed.
func (d *decoder) scalar(v any, dst reflect.Value, at string) {
	text, ok := "", true
	switch v := v.(type) {
	case string:
		text = v
	case bool:
		text = strconv.FormatBool(v)
		if dst.Kind() != reflect.Bool {
			text = map[bool]string{false: "0", true: "1"}[v]
		}
	case float64:
		text = strconv.FormatFloat(v, 'f', -1, 64)
	case int, int64, uint64, json.Number:
		text = fmt.Sprint(v)
	default:
		ok = false
	}
	if !ok {
		d.mismatch(at, decoding.Expected(dst.Type(), ""), v)
		return
	}
	var err error
	switch dst.Kind() {
	case reflect.String:
		dst.SetString(text)
	case reflect.Bool:
		var b bool
		if n, parseErr := strconv.ParseFloat(text, 64); parseErr == nil {
			b = n != 0
		} else if text != "" {
			b, err = strconv.ParseBool(text)
		}
		dst.SetBool(b)
	case reflect.Int, reflect.Int64:
		var n int64
		if n, err = strconv.ParseInt(truncateFraction(text), 10, 64); err == nil {
			dst.SetInt(n)
		}
	case reflect.Uint32, reflect.Uint64:
		var n uint64
		if n, err = strconv.ParseUint(truncateFraction(text), 10, dst.Type().Bits()); err == nil {
			dst.SetUint(n)
		}
	case reflect.Float32, reflect.Float64:
		var f float64
		if f, err = strconv.ParseFloat(text, dst.Type().Bits()); err == nil {
			dst.SetFloat(f)
		}
	}
	if err != nil {
		d.typeErrors.addf("cannot parse '%s': expected %s, not %.64q", at, decoding.Expected(dst.Type(), text), text)
	}
}

// truncateFraction drops a number's fractional part, as Consul does.
func truncateFraction(text string) string {
	if text == "" {
		return "0"
	}
	if f, err := strconv.ParseFloat(text, 64); err == nil && strings.ContainsAny(text, ".") {
		return strconv.FormatFloat(float64(int64(f)), 'f', 0, 64)
	}
	return text
}

// DecodeForm decodes f into a struct with the lenient key and type matching of config entries. It ignores unknown keys.
func DecodeForm(f Form, dst any) error { return decode(f, dst, false) }
