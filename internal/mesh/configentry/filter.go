package configentry

import (
	"encoding/json"
	"reflect"

	"lictor/internal/filter"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/view/rowset"
)

// An entryFilter is a compiled filter expression for entries of one kind.
type entryFilter struct {
	filter  *filter.Filter[any]
	rowType reflect.Type
}

func (q List) cutFilter() (rest List, expression string) {
	expression, q.Filter = q.Filter, ""
	return q, expression
}

func compileFilter(q List, expression string) (*rowset.Filter, error) {
	rowType := filterRow(q.Kind)
	compiled, err := filter.NewFor(expression, reflect.New(rowType).Interface())
	if err != nil {
		return nil, err
	}
	return &rowset.Filter{Keep: entryFilter{compiled, rowType}.keep, Size: compiled.Size()}, nil
}

func (f entryFilter) keep(w *fairqueue.Work, value rowset.Value) (bool, error) {
	e := value.(*Entry)
	w.Count(2 * (fairqueue.RowCost + len(e.Text))) // for encoding and decoding
	text, err := e.MarshalJSON()
	if err != nil {
		return false, err
	}
	row := reflect.New(f.rowType)
	if err := json.Unmarshal(text, row.Interface()); err != nil {
		return false, err
	}
	row.Elem().FieldByName("Name").SetString(e.Name) // the JSON of a mesh entry has no name
	return f.filter.KeepFor(w, row.Interface())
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
