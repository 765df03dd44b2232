package configentry

import (
	"encoding/json"
	"reflect"

	"lictor/internal/filter"
)

// An entryFilter is a compiled filter expression for entries of one kind. The zero value keeps all entries.
type entryFilter struct {
	filter  *filter.Filter[any]
	rowType reflect.Type
}

func newFilter(kind, expression string) (f entryFilter, err error) {
	if expression != "" {
		f.rowType = filterRow(kind)
		f.filter, err = filter.NewFor(expression, reflect.New(f.rowType).Interface())
	}
	return f, err
}

func (f entryFilter) keep(e *Entry) (bool, error) {
	if f.filter == nil {
		return true, nil
	}
	text, err := e.MarshalJSON()
	if err != nil {
		return false, err
	}
	row := reflect.New(f.rowType)
	if err := json.Unmarshal(text, row.Interface()); err != nil {
		return false, err
	}
	row.Elem().FieldByName("Name").SetString(e.Name) // the JSON of a mesh entry has no name
	return f.filter.Keep(row.Interface())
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
