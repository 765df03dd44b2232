// Package fieldcheck tests that a hand-written conversion handles every field of a type. Fields are found by reflection,
// so a new field fails the test of each conversion until it is copied or listed as dropped.
package fieldcheck

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// A Conversion describes what a function does with the fields of T. A field is named by its path without list indexes and
// map keys, such as "Proxy.Upstreams.Datacenter".
type Conversion[T any] struct {
	Convert func(*T) any
	// Values replaces the generated value of a field, for conversions that depend on it.
	Values map[string]any
	// Rename returns the path of a field in the result. Nil means the same path.
	Rename func(path string) string
	// Opaque means that the result is an encoding or a comparison. It only has to change when a field changes.
	Opaque bool
	// Dropped gives the reason why a field, or every field below a path, does not affect the result.
	Dropped map[string]string
}

// Run sets every field, changes one at a time, and reports those that the result does not follow.
func (c Conversion[T]) Run(t testing.TB) {
	t.Helper()
	input, paths := c.fill("")
	before := c.Convert(input)
	unused := maps.Clone(c.Dropped)
	for _, path := range paths {
		input, _ := c.fill(path)
		want := leaves(input)[path]
		after := c.Convert(input)
		listed := c.droppedAs(path)
		delete(unused, listed)
		switch dropped := reflect.DeepEqual(before, after); {
		case listed != "" && !dropped:
			t.Errorf("%T: %s is listed as dropped, but affects the result", input, path)
		case listed == "" && dropped:
			t.Errorf("%T: %s does not affect the result: handle it, or list it in Dropped with a reason", input, path)
		case listed == "" && !c.Opaque:
			target := path
			if c.Rename != nil {
				target = c.Rename(path)
			}
			if got := leaves(after)[target]; got != want && (got != "" || want != "false") { // false may be omitted
				t.Errorf("%T: %s is %q, but the result has %q in %s", input, path, want, got, target)
			}
		}
	}
	for path := range unused {
		t.Errorf("%T: Dropped lists %s, which is not a field or has no reason", input, path)
	}
}

// Input returns the value from which Run starts.
func (c Conversion[T]) Input() *T {
	input, _ := c.fill("")
	return input
}

// droppedAs returns the key of Dropped that covers a path, or "".
func (c Conversion[T]) droppedAs(path string) string {
	for key, reason := range c.Dropped {
		if reason != "" && (path == key || strings.HasPrefix(path, key+".")) {
			return key
		}
	}
	return ""
}

func (c Conversion[T]) fill(changed string) (*T, []string) {
	input := new(T)
	f := filler{values: c.Values, changed: changed}
	f.fill(reflect.ValueOf(input).Elem(), "", nil)
	return input, f.paths
}

// A filler gives each scalar field its own non-zero value, and each list and map one element.
type filler struct {
	values  map[string]any
	changed string // the path that gets a different value
	paths   []string
}

func (f *filler) fill(v reflect.Value, path string, enclosing []reflect.Type) {
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			f.fill(value, join(path, field.Name), append(enclosing, v.Type()))
		}
	case reflect.Pointer:
		if !slices.Contains(enclosing, v.Type().Elem()) { // the fields of a recursive type are tested at the outer level
			v.Set(reflect.New(v.Type().Elem()))
			f.fill(v.Elem(), path, enclosing)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		f.fill(v.Index(0), path, enclosing)
	case reflect.Map:
		element := reflect.New(v.Type().Elem()).Elem()
		f.fill(element, path, enclosing)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("key"), element)
	case reflect.Interface:
		text := reflect.New(reflect.TypeFor[string]()).Elem()
		f.fill(text, path, enclosing)
		v.Set(text)
	default:
		f.paths = append(f.paths, path)
		f.fillScalar(v, path)
	}
}

func (f *filler) fillScalar(v reflect.Value, path string) {
	value, given := f.values[path]
	switch {
	case given:
	case v.Kind() == reflect.String:
		value = path
	case v.Kind() == reflect.Bool:
		value = true
	default:
		value = 2 * len(f.paths)
	}
	v.Set(reflect.ValueOf(value).Convert(v.Type()))
	switch {
	case path != f.changed:
	case v.Kind() == reflect.String:
		v.SetString(v.String() + "-changed")
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanInt():
		v.SetInt(v.Int() + 1)
	default:
		v.SetUint(v.Uint() + 1)
	}
}

// leaves returns the scalar fields of a value as text, by path.
func leaves(value any) map[string]string {
	found := map[string]string{}
	var walk func(v reflect.Value, path string)
	walk = func(v reflect.Value, path string) {
		switch v.Kind() {
		case reflect.Invalid:
		case reflect.Struct:
			for field, value := range v.Fields() {
				walk(value, join(path, field.Name))
			}
		case reflect.Pointer, reflect.Interface:
			walk(v.Elem(), path)
		case reflect.Slice, reflect.Map:
			for _, element := range v.Seq2() {
				walk(element, path)
			}
		default:
			found[path] += fmt.Sprint(v)
		}
	}
	walk(reflect.ValueOf(value), "")
	return found
}

func join(path, name string) string { return strings.TrimPrefix(path+"."+name, ".") }
