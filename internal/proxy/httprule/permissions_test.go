package httprule

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"lictor/internal/mesh/configentry"
)

const denyRest = `deny {"PathPrefix": "/"}`

// compile parses permissions of the form "ACTION JSON".
func compile(t testing.TB, rules ...string) *Permissions {
	t.Helper()
	var list []*configentry.Permission
	for _, rule := range rules {
		action, criteria, _ := strings.Cut(rule, " ")
		p := &configentry.Permission{Action: action}
		if err := json.Unmarshal([]byte(criteria), &p.HTTP); err != nil {
			t.Fatal(err)
		}
		list = append(list, p)
	}
	p, err := CompilePermissions(list)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// A decisionCase has one permission; the default policy is its opposite. A request is "METHOD TARGET|Name: value|...", or a path.
type decisionCase struct {
	rule            string
	allowed, denied []string
}

func checkDecisions(t *testing.T, n normalization, cases []decisionCase) {
	t.Helper()
	for _, c := range cases {
		p := compile(t, c.rule)
		var unmatched error
		if strings.HasPrefix(c.rule, "allow") {
			unmatched = errors.New("default deny")
		}
		for want, requests := range map[bool][]string{true: c.allowed, false: c.denied} {
			for _, text := range requests {
				if text[0] == '/' {
					text = "GET " + text
				}
				lines := strings.Split(text, "|")
				r := request(lines[0], lines[1:]...)
				if _, err := Normalize(r, n); err != nil {
					t.Fatalf("%s: %v", text, err)
				}
				if err := p.Authorize(r, n, unmatched); (err == nil) != want {
					t.Errorf("%s: %s: got %v, want allowed = %t", c.rule, text, err, want)
				}
			}
		}
	}
}

type list = []string

func TestPathReadings(t *testing.T) {
	checkDecisions(t, normalization{}, []decisionCase{
		{`deny {"PathPrefix": "/admin"}`,
			list{"/", "/a%2Fb", "//x", "/x/admin", "/x;/admin", "/Admin", "/%2561dmin", "/x?/../admin", "/p/http%3A%2F%2Fh%2Fa%3Bb%5C"},
			list{"/admin", "/x/../admin", "//admin", "/%2Fadmin", "/x/..%2fadmin", "/x/..;/admin", "/x/..%3B/admin", "/;/admin", "/x%5C..%5Cadmin",
				"/x%2F..%2F/admin/%2F..%2Fy", "OPTIONS *"}},
		{`allow {"PathPrefix": "/pub/"}`,
			list{"/pub/", "/pub/a%2Fb", "/pub//x", "/pub/a;v=1/b", "/pub/.hidden", "/pub/a%2F..%2Fb"},
			list{"/pub", "//pub/", "/pub%2Fx", "/pub/..%2Fx", "/pub/..;/x", "/pub//..%2F", "/pub/..%5cx"}},
		{`deny {"PathExact": "/a:b"}`, list{"/a:b/", "/a%253Ab"}, list{"/a:b?x", "/a%3ab", "/a:b;x"}},
		{`deny {"PathRegex": "/admin/.*"}`, list{"/x/admin/"}, list{"//admin/%0A", "/admin%2F%ff"}},

		// The rule is read like the request.
		{`allow {"PathExact": "/a%2Fb"}`, list{"/a%2Fb"}, list{"/a/b", "/a%2fb"}},
		{`allow {"PathPrefix": "//x/"}`, list{"//x/y"}, list{"/x/y", "//x/..%2Fy"}},
		{`allow {"PathPrefix": "/a;v=1"}`, list{"/a;v=1", "/a;v=1/b"}, list{"/a", "/a;v=1/..;/admin"}},
		{`allow {"PathPrefix": "/a/."}`, list{"/a/.b"}, list{"/a/.b%2F..%2Fc"}},
		{`allow {"PathRegex": "/a%3Ab/[a-z%0-9]+"}`, list{"/a%3Ab/c%20d"}, list{"/a:b/c", "/a%3Ab/c%2fd"}},
		{`deny {"PathPrefix": "/caf%c3%a9"}`, list{"/cafe"}, list{"/caf%C3%A9", "/café"}},
		{`deny {"PathPrefix": "/café"}`, list{"/cafe"}, list{"/caf%c3%A9"}},
		{`deny {"PathRegex": "/café/.*"}`, list{"/cafe/"}, list{"/caf%c3%A9/"}},
		{`deny {"PathPrefix": "/%7Eroot"}`, list{"/root"}, list{"/~root", "/%7Eroot"}},
		{`deny {"PathPrefix": "/a%2Fb"}`, list{"/a/c"}, list{"/a%2fb", "/a/b"}},

		// A rule against an odd spelling does not spread to ordinary paths.
		{`deny {"PathPrefix": "//"}`, list{"/a/b"}, list{"//a"}},
		{`deny {"PathPrefix": "/a;debug"}`, list{"/a"}, list{"/a;debug"}},
		{`deny {"PathRegex": "(?i).*(%2f|x%2e|//|;).*"}`, list{"/x.y/z", "/x.y/%3A"}, list{"/a%2Fb", "/a//b"}},
		{`deny {"Header": [{"Name": ":path", "Contains": "%2F"}]}`, list{"/a/b", "/a//b%3A"}, list{"/a?%2F"}},

		{`deny {"Header": [{"Name": ":path", "Exact": "/a?b"}]}`, list{"/a", "/a?c"}, list{"/a?b", "//a?b"}},
		{`allow {"Header": [{"Name": ":path", "Exact": "/a%2Fb?%2F;"}]}`, list{"/a%2Fb?%2F;"}, list{"/a%2Fb"}},
		{`allow {"Header": [{"Name": ":path", "Prefix": "/admin", "Invert": true}]}`, list{"//x"}, list{"/admin", "//admin"}},
	})
	checkDecisions(t, slashes("KEEP_UNCHANGED"), []decisionCase{
		{`allow {"PathRegex": "/p/[^/]+"}`, list{"/p/a%2Fb", "/p/..%2F..%5Cx"}, list{"/p/..;"}},
		{`deny {"PathPrefix": "/a%2Fb"}`, list{"/a/b"}, list{"/a%2fb", "//a%2Fb"}},
	})
	checkDecisions(t, normalization{InsecureDisablePathNormalization: true}, []decisionCase{
		{`deny {"PathPrefix": "/admin"}`, list{"/x/../admin", "/%61dmin", "//admin"}, list{"/admin/../x"}},
	})
}

func TestHeaderReadings(t *testing.T) {
	header := func(action, fields string) string { return action + ` {"Header": [{` + fields + `}]}` }
	checkDecisions(t, normalization{}, []decisionCase{
		{header("deny", `"Name": "x-role", "Exact": "admin"`),
			list{"/", "/|X-Role: user", "/|X-Role: a|X-Role: b", "/|X-Role: Admin", "/|X-Roles: admin", "/|XxRole: admin"},
			list{"/|X-Role: admin", "/|X-Role: a|X-Role: admin|X-Role: b", "/|X_Role: admin", "/|X-Role: a|x.role: admin", "/|-X-Role: admin"}},
		{header("allow", `"Name": "x-role", "Prefix": "user"`),
			list{"/|X-Role: user", "/|X-Role: user1|X-Role: user2", "/|X-Role: user|X_Role: user", "/|X-Role: user|Accept: a|Accept: b"},
			list{"/", "/|X_Role: user", "/|-X-Role: user", "/|X-Role: user|X-Role: admin", "/|X-Role: user|X_Role: admin"}},
		{header("deny", `"Name": "x", "Exact": "a,b"`), list{"/|X: b|X: a"}, list{"/|X: a|X: b"}},
		{header("deny", `"Name": "x", "Exact": "a, b"`), list{"/|X: a,b"}, list{"/|X: a|X: b"}},
		{header("deny", `"Name": "x_y", "Present": true`), list{"/"}, list{"/|X_Y: ", "/|X-Y: a"}},
		{header("deny", `"Name": "x", "Present": true, "Invert": true`), list{"/|X: "}, list{"/", "/|-X: a"}},
		{header("deny", `"Name": "x", "Exact": "a", "Invert": true`), list{"/", "/|X: a"}, list{"/|X: b", "/|X: a|X: a"}},
		{header("allow", `"Name": "x", "Contains": "Ok", "IgnoreCase": true`), list{"/|X: aoKb"}, list{"/|X: o\u212a"}},
		{header("allow", `"Name": "x", "Suffix": "Ok", "IgnoreCase": true`), list{"/|X: aoK"}, list{"/|X: oka", "/|X: k"}},
		{header("allow", `"Name": "x", "Regex": "a|\\Qb", "IgnoreCase": true`), list{"/|X: a", "/|X: b"}, list{"/|X: A", "/|X: ab"}},

		{header("deny", `"Name": "Host", "Exact": "admin.test"`),
			list{"/", "/|Host: admin.tests"}, list{"/|Host: admin.test", "/|Host: ADMIN.test.:80", "/|Host: admin.test:"}},
		{header("deny", `"Name": ":authority", "Regex": "\\[::1]"`), list{"/|Host: [::2]:80"}, list{"/|Host: [::1]:80"}},
		{header("allow", `"Name": ":authority", "Exact": "api:80"`), list{"/|Host: api:80"}, list{"/|Host: api", "/|Host: api:81"}},
		{header("allow", `"Name": "host", "Exact": "admin", "Invert": true`), list{"/|Host: api:80"}, list{"/|Host: Admin:80"}},
		{header("deny", `"Name": ":scheme", "Exact": "https"`), nil, list{"/"}},
		{header("allow", `"Name": ":scheme", "Prefix": "http"`), list{"/"}, nil},
		{header("deny", `"Name": ":method", "Exact": "PUT"`), list{"/"}, list{"PUT /", "put /"}},
		{`deny {"Methods": ["DELETE"]}`, list{"/", "get /"}, list{"DELETE /", "Delete /", "POST /|X-HTTP-Method-Override: delete"}},
		{`allow {"Methods": ["GET"]}`, list{"/", "//a%2Fb"}, list{"get /", "HEAD /", "/|X-Method-Override: PUT"}},

		// Only a combination of readings matches.
		{`deny {"PathPrefix": "/a", "Methods": ["PUT"], "Header": [{"Name": "x", "Exact": "1"}, {"Name": "y-z", "Exact": "2"}]}`,
			list{"put //a|X: 0|X: 1|Y_Z: 3"}, list{"put //a|X: 0|X: 1|Y_Z: 2"}},
	})
}

func TestReadingsAreBounded(t *testing.T) {
	p := compile(t, `deny {"PathPrefix": "/admin"}`, `deny {"Header": [{"Name": "x", "Exact": "a"}]}`)
	repeated := request("GET /")
	for i := range maxReadings {
		repeated.Header.Add("X", fmt.Sprint(i))
	}
	for _, r := range []*Request{repeated, request("GET /" + strings.Repeat("a%2F/;%3A", 10_000))} {
		if err := p.Authorize(r, normalization{}, nil); !errors.Is(err, errTooAmbiguous) {
			t.Errorf("got %v, want %v", err, errTooAmbiguous)
		}
	}
}

// ordinaryRequest returns a function that normalizes and authorizes an unambiguous request.
func ordinaryRequest(t testing.TB) func() {
	p := compile(t, `deny {"PathPrefix": "/admin"}`, `allow {"PathPrefix": "/v1/", "Methods": ["GET"], "Header": [{"Name": "x-team", "Exact": "blue"}]}`, denyRest)
	r := request("GET /v1/users/42.json?page=2", "Accept: */*", "User-Agent: test", "X-Team: blue")
	return func() {
		if _, err := Normalize(r, normalization{}); err != nil {
			t.Fatal(err)
		}
		if err := p.Authorize(r, normalization{}, nil); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOrdinaryRequestDoesNotAllocate(t *testing.T) {
	if n := testing.AllocsPerRun(100, ordinaryRequest(t)); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkOrdinaryRequest(b *testing.B) {
	run := ordinaryRequest(b)
	for b.Loop() {
		run()
	}
}
