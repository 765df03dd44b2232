package httpapi

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/fairqueue"
)

// A redactedRow encodes itself.
type redactedRow struct{ Secret string }

func (*redactedRow) MarshalJSON() ([]byte, error) { return []byte(`{"Secret":"hidden"}`), nil }

func TestListFilter(t *testing.T) {
	type Links struct{ Tags []string }
	type Hidden struct{ Password string }
	type row struct {
		Name string `json:"name"`
		Links
		Hidden  `json:"-"`
		Expires *time.Time `json:",omitempty"`
		Secret  string     `json:"-"`
	}
	type otherRow struct{ Level string }
	a := &row{Name: "a", Links: Links{[]string{"x"}}, Expires: new(time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC))}
	b := &row{Name: "b", Secret: "s"}
	const textA, textB = `{"name":"a","Tags":["x"],"Expires":"2030-01-02T00:00:00Z"}`, `{"name":"b","Tags":null}`
	long := []*row{a}
	for range fairqueue.FreeCost / 8 {
		long = append(long, b)
	}
	s := newAgentServer(newFakeRegistry())
	for _, c := range []struct {
		list       any
		expression string
		want       string // the body, or a part of the error
	}{
		{[]*row{a, b}, `name == b`, "[" + textB + "]"},
		{[]*row{a, b}, `x in Tags`, "[" + textA + "]"},
		{[]*row{a, b}, `Expires matches "^2030-"`, "[" + textA + "]"},
		{[]*row{a, b}, `name == c`, "[]"},
		{[]*row(nil), `name == c`, "[]"},
		{long, `name == a`, "[" + textA + "]"},
		{map[string]*row{"1": a, "2": b}, `name == b`, `{"2":` + textB + "}"},
		{map[string][]*row{"1": {a}, "2": {a, b}}, `name == b`, `{"1":[],"2":[` + textB + "]}"},
		{[]otherRow{{"warn"}, {"error"}}, `Level == warn`, `[{"Level":"warn"}]`},
		{acl.Listing[*row]{Rows: []*row{a, b}}, `name == b`, "[" + textB + "]"},
		{json.RawMessage("[" + textA + "," + textB + "]"), `name == b`, "[" + textB + "]"},
		{[]*row{a, nil, b}, `name != a and name != b`, "[null]"},
		{[]*row{a, b}, `name == b and Expires == "" or x in Tags`, "[" + textA + "," + textB + "]"},
		{[]redactedRow{{"s"}}, `Secret == s`, "[]"},
		{[]redactedRow{{"s"}}, `Secret == hidden`, `[{"Secret":"hidden"}]`},
		{[]*row{a, b}, `Password == ""`, `Selector "Password" is not valid`},
		{[]*row{a, b}, `Secret == s`, `Selector "Secret" is not valid`},
		{[]*row(nil), `Name == a`, `Selector "Name" is not valid`},
	} {
		list := func(http.ResponseWriter, *http.Request) (any, error) { return c.list, nil }
		w := httptest.NewRecorder()
		_, err := s.withListFilter(list, reflect.TypeFor[[]*row]())(w, httptest.NewRequest(get, "/?filter="+url.QueryEscape(c.expression), nil))
		if (err == nil && w.Body.String() != c.want) || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%T, %s: got %.200s, %v, want %s", c.list, c.expression, w.Body, err, c.want)
		}
	}
}

func TestListFilterOnEncodedMap(t *testing.T) {
	type row struct{ Name string }
	list := func(http.ResponseWriter, *http.Request) (any, error) {
		return json.RawMessage(`{"1":[{"Name":"a"}],"2":[{"Name":"a"},{"Name":"b","More":1}]}`), nil
	}
	w := httptest.NewRecorder()
	filtered := newAgentServer(newFakeRegistry()).withListFilter(list, reflect.TypeFor[map[string][]*row]())
	_, err := filtered(w, httptest.NewRequest(get, "/?filter=Name%3D%3Db", nil))
	if want := `{"1":[],"2":[{"Name":"b","More":1}]}`; err != nil || w.Body.String() != want {
		t.Errorf("got %s, %v, want %s", w.Body, err, want)
	}
}

// fillRandomly sets about two thirds of the exported fields below v.
func fillRandomly(v reflect.Value, random *rand.Rand) {
	if v.Kind() == reflect.Struct {
		for i := range v.NumField() {
			fillRandomly(v.Field(i), random)
		}
	}
	if !v.CanSet() || random.IntN(3) == 0 {
		return
	}
	switch {
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprintf(`{"a":%d}`, random.IntN(100))) // some types hold raw JSON
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(random.Int64N(3))
	case v.CanUint():
		v.SetUint(random.Uint64N(3))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillRandomly(v.Elem(), random)
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8: // it may hold raw JSON
		v.SetBytes([]byte("{}"))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillRandomly(v.Index(0), random)
	}
}

// A filter that encodes single fields must see what the caller would get.
func TestPartsOfEveryListRowEqualItsJSON(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	compared := 0
	for _, rt := range routeTable(nil) {
		for _, b := range rt.bindings {
			for _, op := range b.operations {
				if row := rowTypeOf(reflect.TypeOf(op.Response)); row != nil && b.method == get {
					compared++
					compareParts(t, row, random)
				}
			}
		}
	}
	if compared < 20 {
		t.Errorf("found only %d lists", compared)
	}
}

func compareParts(t *testing.T, rowType reflect.Type, random *rand.Rand) {
	var f listFilter
	for _, field := range jsonFieldsOf(rowType) {
		f.selected = append(f.selected, selectField(field))
	}
	decode := func(values ...any) map[string]json.RawMessage {
		fields := map[string]json.RawMessage{}
		for _, value := range values {
			text, err := json.Marshal(value)
			if err == nil {
				err = json.Unmarshal(text, &fields)
			}
			if err != nil {
				t.Fatalf("%v: %v", rowType, err)
			}
		}
		return fields
	}
	for range 20 {
		row := reflect.New(rowType)
		fillRandomly(row.Elem(), random)
		if got, want := decode(f.partsOf(row)...), decode(row.Interface()); !reflect.DeepEqual(got, want) {
			t.Fatalf("%v: the parts have %s, and the row has %s", rowType, got, want)
		}
	}
}

// BenchmarkListFilter selects one of 5,000 tokens.
func BenchmarkListFilter(b *testing.B) {
	var tokens []*aclstore.Token
	for i := range 5000 {
		id := fmt.Sprintf("%08d-0000-4000-8000-000000000000", i)
		tokens = append(tokens, &aclstore.Token{AccessorID: id, SecretID: id, Description: fmt.Sprint("app", i), Hash: make([]byte, 32),
			Grants: aclstore.Grants{Policies: []aclstore.Link{{ID: id, Name: "own"}, {ID: id, Name: "shared"}}}})
	}
	list := func(http.ResponseWriter, *http.Request) (any, error) { return tokens, nil }
	filtered := newAgentServer(newFakeRegistry()).withListFilter(list, reflect.TypeOf(tokens))
	for b.Loop() {
		if _, err := filtered(httptest.NewRecorder(), httptest.NewRequest(get, "/?filter=Description%3D%3Dapp7", nil)); err != nil {
			b.Fatal(err)
		}
	}
}
