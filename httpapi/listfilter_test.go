package httpapi

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/fairqueue"
)

func TestListFilter(t *testing.T) {
	type Links struct{ Tags []string }
	type row struct {
		Name string `json:"name"`
		Links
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
