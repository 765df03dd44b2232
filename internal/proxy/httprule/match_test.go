package httprule

import (
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"lictor/internal/mesh/configentry"
)

func parseMatch(t *testing.T, text string) (*Match, error) {
	t.Helper()
	var m *configentry.HTTPMatch
	if err := json.Unmarshal([]byte(text), &m); err != nil {
		t.Fatal(err)
	}
	return CompileMatch(m)
}

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		match   string
		yes, no list
	}{
		{`null`, list{"GET /a", "OPTIONS *"}, nil},
		{`{"PathPrefix": "/"}`, list{"GET /a", "OPTIONS *"}, nil},
		{`{"PathPrefix": "/a"}`, list{"GET /a", "GET /ab", "GET /a/../b"}, list{"GET /A", "GET //a", "GET /%61", "GET /"}},
		{`{"PathExact": "/a"}`, list{"GET /a?b"}, list{"GET /a/"}},
		{`{"PathExact": "/ak", "CaseInsensitive": true}`, list{"GET /AK"}, list{"GET /a\u212a"}},
		{`{"PathPrefix": "/A", "CaseInsensitive": true}`, list{"GET /ab"}, list{"GET /b"}},
		{`{"PathRegex": "/a|/b", "CaseInsensitive": true}`, list{"GET /a?x", "GET /b"}, list{"GET /A", "GET /a/b"}},
		{`{"Methods": ["GET", "PUT"]}`, list{"PUT /"}, list{"get /", "POST /"}},
		{`{"Header": [{"Name": "x", "Exact": "a,b"}]}`, list{"GET /|X: a|X: b"}, list{"GET /|X: a", "GET /"}},
		{`{"Header": [{"Name": "x", "Prefix": "a"}, {"Name": "x", "Suffix": "b"}]}`, list{"GET /|X: a-b"}, list{"GET /|X: a", "GET /|X: b"}},
		{`{"Header": [{"Name": "x", "Regex": "a+", "Invert": true}]}`, list{"GET /|X: ab"}, list{"GET /|X: aa", "GET /"}},
		{`{"Header": [{"Name": "x", "Present": true}]}`, list{"GET /|X: "}, list{"GET /"}},
		{`{"Header": [{"Name": "x", "Present": true, "Invert": true}]}`, list{"GET /"}, list{"GET /|X: "}},
		{`{"Header": [{"Name": "host", "Exact": "a"}, {"Name": ":path", "Exact": "/?q"}]}`, list{"GET /?q|Host: a"}, list{"GET /?q", "GET /|Host: a"}},
		{`{"QueryParam": [{"Name": "a", "Present": true}]}`, list{"GET /?a", "GET /?%zz&&a="}, list{"GET /", "GET /?b=a", "GET /?b;a", "GET /?%61"}},
		{`{"QueryParam": [{"Name": "a", "Exact": "1;b=%zz"}]}`, list{"GET /?a=1;b=%zz&a=2"}, list{"GET /?a=2&a=1;b=%zz"}},
		{`{"QueryParam": [{"Name": "a", "Regex": "[0-9]*"}]}`, list{"GET /?a=12", "GET /?a"}, list{"GET /?a=1x", "GET /?a=%31", "GET /"}},
	} {
		m, err := parseMatch(t, c.match)
		if err != nil {
			t.Fatal(err)
		}
		for want, requests := range map[bool]list{true: c.yes, false: c.no} {
			for _, text := range requests {
				lines := strings.Split(text, "|")
				if m.Matches(request(lines[0], lines[1:]...)) != want {
					t.Errorf("%s: %s: want %t", c.match, text, want)
				}
			}
		}
	}
}

func TestInvalidMatch(t *testing.T) {
	for match, want := range map[string]string{
		`{"PathRegex": "a)|(b"}`:                                  "PathRegex: invalid regular expression",
		`{"Header": [{"Name": ":", "Present": true}]}`:            "invalid header name",
		`{"Header": [{"Name": "x", "Regex": "("}]}`:               "header x: invalid regular expression",
		`{"QueryParam": [{"Name": "a", "Regex": "\\p{Letter}"}]}`: "query parameter a: invalid regular expression",
	} {
		if _, err := parseMatch(t, match); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", match, err, want)
		}
	}
}

func TestRewrite(t *testing.T) {
	for _, c := range []struct{ match, path, prefix, want string }{
		{`{"PathPrefix": "/a/"}`, "/a/b%2Fc", "/", "/b%2Fc"},
		{`{"PathPrefix": "/a"}`, "/a/b", "/", "//b"},
		{`{"PathPrefix": "/a"}`, "/a/b", "", "/a/b"},
		{`{"PathPrefix": "/a"}`, "/a/b", "v2", "/v2/b"},
		{`{"PathPrefix": "/a", "CaseInsensitive": true}`, "/Ab", "/x", "/xb"},
		{`{"PathExact": "/a"}`, "/a", "/x", "/x"},
		{`{"PathRegex": "/a.*"}`, "/ab", "/x", "/x"},
		{`{"PathPrefix": "/"}`, "*", "/x", "*"},
		{`null`, "/a", "/x/", "/x/a"},
	} {
		m, err := parseMatch(t, c.match)
		if err != nil {
			t.Fatal(err)
		}
		if got := m.Rewrite(c.path, c.prefix); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestHeaderChanges(t *testing.T) {
	changes, err := CompileHeaderChanges(&configentry.HeaderChanges{
		Remove: list{"gone", "again"},
		Add:    map[string]string{"more": "2", "again": "new", "both": "added", "empty": ""},
		Set:    map[string]string{"both": "set", "share": " 100%% "},
	})
	if err != nil {
		t.Fatal(err)
	}
	shared := list{"1", "untouched"}
	h := http.Header{"Gone": {"x"}, "Again": {"old"}, "More": shared[:1], "Share": {"a", "b"}}
	changes.Apply(h)
	(*HeaderChanges)(nil).Apply(h)
	want := http.Header{"Again": {"new"}, "More": {"1", "2"}, "Both": {"set"}, "Share": {"100%"}}
	if !reflect.DeepEqual(h, want) || shared[1] != "untouched" {
		t.Errorf("got %v and %v, want %v", h, shared, want)
	}
}

func TestInvalidHeaderChanges(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"host", "a", "cannot change Host"},
		{":path", "/", "pseudo-headers"},
		{"content-length", "1", "framing"},
		{"TE", "trailers", "hop-by-hop"},
		{"a b", "c", "invalid header name"},
		{"", "c", "invalid header name"},
		{"x", "a\r\nb: c", "control character"},
		{"x", "%HOSTNAME%", "need Envoy"},
		{"x", "%%%", "write %% for"},
	} {
		values := map[string]string{c.name: c.value}
		all := []*configentry.HeaderChanges{{Add: values}, {Set: values}}
		if c.name != "x" {
			all = append(all, &configentry.HeaderChanges{Remove: list{c.name}})
		}
		for _, changes := range all {
			if _, err := CompileHeaderChanges(changes); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%+v: got %v, want %s", changes, err, c.want)
			}
		}
	}
}
