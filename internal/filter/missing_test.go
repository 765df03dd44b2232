package filter

import (
	"slices"
	"strings"
	"testing"
)

type claims struct {
	Value    map[string]string
	List     map[string][]string
	Pointers map[string]*service
	Pointer  *service
}

// A missing value is empty, equals nothing, contains nothing and matches nothing, whatever kind of container lacks it.
func TestAMissingValueMatchesNothing(t *testing.T) {
	texts := []string{"Value.x", "Pointer.Name", "Pointer.Meta.x", "Pointers.x.Name", "Pointers.null.Name"}
	lists := []string{"List.x", "Pointer.Tags", "Pointers.x.Tags"}
	for _, c := range []struct {
		selectors     []string
		fails, passes string // S is the selector
	}{
		{texts, `S == ""`, `S != ""`},
		{texts, `S matches ".*"`, `S not matches ".*"`},
		{slices.Concat(texts, lists), `"" in S`, `"" not in S`},
		{slices.Concat(texts, lists), `S contains ""`, `S not contains ""`},
		{lists, `S is not empty`, `S is empty`},
	} {
		for _, selector := range c.selectors {
			for template, want := range map[string]bool{c.fails: false, c.passes: true} {
				expression := strings.Replace(template, "S", selector, 1)
				f, err := New[claims](expression)
				if err != nil {
					t.Fatalf("%s: %v", expression, err)
				}
				if got, err := f.Keep(claims{Pointers: map[string]*service{"null": nil}}); got != want || err != nil {
					t.Errorf("%s: got %v, %v", expression, got, err)
				}
			}
		}
	}
}

func TestMatchedKeys(t *testing.T) {
	for expression, want := range map[string]string{
		`value.email matches "@" and not (Service.Meta["v"] matches "1")`: "value.email Service.Meta.v",
		`value.email not matches "@" or value.name == "matches"`:          "",
		`Service.ID matches "web" or serviceaccount.name matches "web"`:   "",
		`(`: "",
		``:  "",
	} {
		if got := strings.Join(MatchedKeys(expression), " "); got != want {
			t.Errorf("%s: got %q, want %q", expression, got, want)
		}
	}
}
