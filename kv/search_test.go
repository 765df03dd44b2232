package kv

import (
	"reflect"
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/state"
)

// hidingAuthorizer allows everything except the keys that contain "hidden".
type hidingAuthorizer struct{ acl.Authorizer }

func (hidingAuthorizer) Allow(_ acl.Resource, name string, _ acl.Access) bool {
	return !strings.Contains(name, "hidden")
}

func searcherOver(t *testing.T, values map[string]string) *Searcher {
	log, err := state.NewLocal(1, Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	for key, value := range values {
		if _, err := log.Apply(t.Context(), &Put{Key: key, Value: []byte(value)}); err != nil {
			t.Fatal(err)
		}
	}
	return NewSearcher(log)
}

func TestSearchMatchesNamesAndValues(t *testing.T) {
	long := strings.Repeat("İ", 100) // shorter in lower case
	s := searcherOver(t, map[string]string{"a/Needle": "", "a/lines": "one\n two NEEDLE \nthree needle", "a/long": long + "needle" + long,
		"a/binary": "\xff\xfeneedle", "a/other": "hay", "b/needle": "needle"})
	got, err := s.Search(t.Context(), acl.AllowAll(), &Search{Prefix: "a/", Text: "neeDle", Limit: 4})
	margin := strings.Repeat("İ", excerptMargin)
	want := SearchResult{Matches: []Match{{Key: "a/Needle", InName: true}, {Key: "a/binary", Line: 1, Excerpt: "\ufffd\ufffdneedle"},
		{Key: "a/lines", Line: 2, Excerpt: "two NEEDLE"}, {Key: "a/long", Line: 1, Excerpt: margin + "needle" + margin}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, bad := range []Search{{Limit: 1}, {Text: "\xff", Limit: 1}, {Text: "x"}, {Text: "x", Limit: maxSearchLimit + 1}} {
		if _, err := s.Search(t.Context(), acl.AllowAll(), &bad); err == nil {
			t.Errorf("%+v was accepted", bad)
		}
	}
}

func TestSearchPagesNeverNameHiddenKeys(t *testing.T) {
	s := searcherOver(t, map[string]string{"a": "x", "b-hidden": "x", "c": "", "d": "x", "e-hidden": "x", "f": "x"})
	for name, limit := range map[string]func(*Search){"result limit": func(q *Search) { q.Limit = 1 }, "time limit": func(*Search) { s.timeLimit = 0 }} {
		q, pages, found := &Search{Text: "x", Limit: 10}, 0, ""
		s.timeLimit = searchTime
		for limit(q); pages == 0 || q.After != ""; pages++ {
			page, err := s.Search(t.Context(), hidingAuthorizer{acl.AllowAll()}, q)
			if err != nil || strings.Contains(page.Next, "hidden") {
				t.Fatalf("%s: %+v, %v", name, page, err)
			}
			for _, m := range page.Matches {
				found += m.Key
			}
			q.After = page.Next
		}
		if found != "adf" || pages < 3 {
			t.Errorf("%s: found %q in %d pages", name, found, pages)
		}
	}
}
