package configentry

import (
	"encoding/json"
	"reflect"

	"lictor/internal/filter"
)

// newFilter compiles a filter expression for entries of a kind. The empty expression keeps all entries.
func newFilter(kind, expression string) (match func(*Entry) (bool, error), err error) {
	if expression == "" {
		return func(*Entry) (bool, error) { return true, nil }, nil
	}
	rowType := filterRow(kind)
	f, err := filter.NewFor(expression, reflect.New(rowType).Interface())
	if err != nil {
		return nil, err
	}
	return func(e *Entry) (bool, error) {
		text, err := e.MarshalJSON()
		if err != nil {
			return false, err
		}
		row := reflect.New(rowType)
		if err := json.Unmarshal(text, row.Interface()); err != nil {
			return false, err
		}
		row.Elem().FieldByName("Name").SetString(e.Name) // the JSON of a mesh entry has no name
		return f.Keep(row.Interface())
	}, nil
}

// filterRow builds the struct that selectors refer to: Kind, Name and the fields of the kind, or only Meta for a list of
// all kinds. Embedding would not work, because go-bexpr does not promote embedded fields.
func filterRow(kind string) reflect.Type {
	contentType := reflect.TypeFor[struct{ Meta map[string]string }]()
	if c := newContent(kind); c != nil {
		contentType = reflect.TypeOf(c).Elem()
	}
	common := reflect.TypeFor[struct{ Kind, Name string }]()
	return reflect.StructOf(append(reflect.VisibleFields(common), reflect.VisibleFields(contentType)...))
}
