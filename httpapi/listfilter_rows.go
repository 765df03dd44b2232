package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"lictor/internal/filter"
	"lictor/internal/foundation/fairqueue"
)

// A listFilter selects the rows of a list by their JSON.
type listFilter struct {
	filter   *filter.Filter[any]
	row      reflect.Type // see selectableType
	selected []selectedField
}

// A selectedField is a field of a row that the expression reads.
type selectedField struct {
	index []int        // in the row
	alone reflect.Type // a struct with only this field and its tag
}

// selectField makes a type for one field. With a type for each combination of fields, the runtime would retain thousands.
func selectField(f reflect.StructField) selectedField {
	return selectedField{f.Index, reflect.StructOf([]reflect.StructField{{Name: f.Name, Type: f.Type, Tag: f.Tag}})}
}

func newListFilter(expression string, row reflect.Type) (listFilter, error) {
	fields := jsonFieldsOf(row)
	f := listFilter{row: selectableType(fields)}
	var err error
	f.filter, err = filter.NewFor(expression, reflect.New(f.row).Interface())
	for _, field := range fields {
		if f.filter.Selects(jsonNameOf(field)) {
			f.selected = append(f.selected, selectField(field))
		}
	}
	return f, err
}

// apply returns a copy of a slice or map without the rows that do not match. It is never nil.
func (f listFilter) apply(w *fairqueue.Work, list reflect.Value) (reflect.Value, error) {
	if list.Kind() == reflect.Map {
		return f.applyToMap(w, list)
	}
	kept := reflect.MakeSlice(list.Type(), 0, 0)
	for _, row := range list.Seq2() {
		keep, err := f.keep(w, row)
		if err != nil {
			return reflect.Value{}, err
		}
		if keep {
			kept = reflect.Append(kept, row)
		}
	}
	return kept, nil
}

// applyToMap is apply for a map. A key whose value is an array stays, even if that becomes empty.
func (f listFilter) applyToMap(w *fairqueue.Work, list reflect.Value) (reflect.Value, error) {
	kept := reflect.MakeMap(list.Type())
	for key, value := range list.Seq2() {
		var err error
		keep := true
		if value.Kind() == reflect.Slice && value.Type() != reflect.TypeFor[json.RawMessage]() {
			value, err = f.apply(w, value)
		} else {
			keep, err = f.keep(w, value)
		}
		if err != nil {
			return reflect.Value{}, err
		}
		if keep {
			kept.SetMapIndex(key, value)
		}
	}
	return kept, nil
}

func (f listFilter) keep(w *fairqueue.Work, row reflect.Value) (bool, error) {
	selectable := reflect.New(f.row).Interface()
	for _, part := range f.partsOf(row) {
		text, err := json.Marshal(part)
		if err != nil {
			return false, err
		}
		w.Count(fairqueue.RowCost + len(text))
		if err := json.Unmarshal(text, selectable); err != nil {
			return false, fmt.Errorf("apply the filter: %w", err)
		}
	}
	return f.filter.KeepFor(w, selectable)
}

// partsOf returns values whose JSON objects together have the selected fields of the row's JSON. That spares the encoding of the
// other fields, unless the row encodes itself.
func (f listFilter) partsOf(row reflect.Value) (parts []any) {
	if row.CanAddr() && row.Kind() != reflect.Pointer { // encoding/json uses the methods of the pointer
		row = row.Addr()
	}
	fields := reflect.Indirect(row)
	if _, encodesItself := row.Interface().(json.Marshaler); encodesItself || !fields.IsValid() {
		return []any{row.Interface()}
	}
	for _, field := range f.selected {
		value, err := fields.FieldByIndexErr(field.index)
		if err != nil { // JSON omits the fields of an embedded nil pointer
			continue
		}
		part := reflect.New(field.alone)
		part.Elem().Field(0).Set(value)
		parts = append(parts, part.Interface())
	}
	return parts
}

// jsonFieldsOf returns the fields of a struct that are at the top level of its JSON.
func jsonFieldsOf(row reflect.Type) []reflect.StructField {
	return slices.DeleteFunc(reflect.VisibleFields(row), func(f reflect.StructField) bool {
		for depth := 1; depth < len(f.Index); depth++ {
			if embedded := row.FieldByIndex(f.Index[:depth]); jsonNameOf(embedded) != embedded.Name { // its tag hides or nests f
				return true
			}
		}
		return f.Anonymous || !f.IsExported() || jsonNameOf(f) == "-"
	})
}

func jsonNameOf(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return cmp.Or(name, f.Name)
}

// selectableType returns a struct with the given fields, because selectors do not reach those of embedded structs. A field
// that is a string in JSON, such as a time, is a string.
func selectableType(jsonFields []reflect.StructField) reflect.Type {
	var fields []reflect.StructField
	for _, f := range jsonFields {
		if encodesAsString(f.Type) {
			f.Type = reflect.TypeFor[string]()
		}
		tag := fmt.Sprintf("json:%q bexpr:%[1]q", jsonNameOf(f))
		fields = append(fields, reflect.StructField{Name: f.Name, Type: f.Type, Tag: reflect.StructTag(tag)})
	}
	return reflect.StructOf(fields)
}

func encodesAsString(t reflect.Type) bool {
	zero, err := json.Marshal(reflect.New(withoutPointer(t)).Interface())
	return err == nil && zero[0] == '"'
}
