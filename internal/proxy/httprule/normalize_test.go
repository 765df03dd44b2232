package httprule

import (
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"lictor/internal/mesh/configentry"
)

type normalization = configentry.Normalization

func slashes(action string) normalization { return normalization{PathWithEscapedSlashesAction: action} }

// request parses "METHOD TARGET" and headers such as "Name: value". A "-" before a name puts the header in Removed.
func request(line string, headers ...string) *Request {
	method, target, _ := strings.Cut(line, " ")
	path, _, _ := strings.Cut(target, "?")
	r := &Request{Method: method, Host: "api", Path: path, Query: target[len(path):], Header: http.Header{}, Removed: http.Header{}}
	for _, header := range headers {
		switch name, value, _ := strings.Cut(header, ": "); {
		case name == "Host":
			r.Host = value
		case name[0] == '-':
			r.Removed.Add(name[1:], value)
		default:
			r.Header.Add(name, value)
		}
	}
	return r
}

func TestNormalizePath(t *testing.T) {
	insecure, merge := normalization{InsecureDisablePathNormalization: true}, normalization{MergeSlashes: true}
	insecureRedirect := slashes("UNESCAPE_AND_REDIRECT")
	insecureRedirect.InsecureDisablePathNormalization = true
	for _, c := range []struct {
		n            normalization
		target, want string // want is "" for no change, or starts with a status
	}{
		{target: "*"},
		{target: "/"},
		{target: "//a//b/"},
		{target: "/a%2Fb%2f%5c;v=1/%3a%c3%A9é[|]%25%252e"},
		{target: "/.a/..b/.../a./..;"},
		{target: "/a?x=/../%zz%00;%41"},
		{target: "/a/./b/../c", want: "/a/c"},
		{target: "/a/%2e%2E/b?q", want: "/b?q"},
		{target: "/a/.%2e", want: "/"},
		{target: "/a/b/.", want: "/a/b/"},
		{target: "/../../a", want: "/a"},
		{target: "/a//../b", want: "/a/b"},
		{target: `/a\..\b`, want: "/b"},
		{target: "/%61%44%2d%5F%7e%30", want: "/aD-_~0"},
		{target: "/%25%32%65", want: "/%252e"},
		{target: "/a#b", want: "400"},
		{target: "/a?b#c", want: "400"},
		{target: "/a%00", want: "400"},
		{target: "/a\x00", want: "400"},
		{target: "/a b", want: "400"},
		{target: "/a?b\tc", want: "400"},
		{target: "/a%", want: "400"},
		{target: "/a%2", want: "400"},
		{target: "/%%32%65", want: "400"},
		{target: "/%+1", want: "400"},
		{target: "a", want: "400"},
		{merge, "///a////b//?c//d", "/a/b/?c//d"},
		{merge, "/a%2F/b", ""},
		{insecure, `/a/../%61\b`, ""},
		{insecure, "/a%00", "400"},
		{slashes("KEEP_UNCHANGED"), "/a%2Fb", ""},
		{slashes("IMPLEMENTATION_SPECIFIC_DEFAULT"), "/a%2Fb", ""},
		{slashes("REJECT_REQUEST"), "/a%2fb", "400"},
		{slashes("REJECT_REQUEST"), "/a%5C/../b", "400"},
		{slashes("REJECT_REQUEST"), "/a%252F?%2F", ""},
		{slashes("UNESCAPE_AND_FORWARD"), "/a%2f..%5Cb?%2F", "/b?%2F"},
		{slashes("UNESCAPE_AND_REDIRECT"), "/a%2Fb/./c?%2F", "307 /a/b/c?%2F"},
		{slashes("UNESCAPE_AND_REDIRECT"), "/a/../b", "/b"},
		{slashes("UNESCAPE_AND_REDIRECT"), "/%2Fhost", "400"},
		{slashes("UNESCAPE_AND_REDIRECT"), "/a/..//host%2F", "400"},
		{insecureRedirect, "/%5Chost", "400"},
	} {
		r := request("GET " + c.target)
		redirect, err := Normalize(r, c.n)
		got := r.Path + r.Query
		switch {
		case err != nil:
			got = "400"
		case redirect:
			got = "307 " + got
		case got == c.target:
			got = ""
		}
		if got != c.want {
			t.Errorf("%q with %+v: got %q (%v), want %q", c.target, c.n, got, err, c.want)
		}
	}
	if _, err := Normalize(request("POST /a%2Fb", "Content-Type: application/grpc"), slashes("UNESCAPE_AND_REDIRECT")); err == nil {
		t.Error("a gRPC request was redirected")
	}
}

func TestNormalizeUnderscores(t *testing.T) {
	for action, want := range map[string]int{"": 3, "ALLOW": 3, "DROP_HEADER": 1, "REJECT_REQUEST": -1} {
		r := request("GET /", "X_Role: a", "X-Role: a_b", "-X_Hop: a")
		_, err := Normalize(r, normalization{HeadersWithUnderscoresAction: action})
		got := len(r.Header) + len(r.Removed)
		if err != nil {
			got = -1
		}
		if got != want || r.Header.Get("X-Role") != "a_b" {
			t.Errorf("%q: got %v, %v and %v", action, r.Header, r.Removed, err)
		}
	}
}

// randomPath favors what servers disagree about.
func randomPath(r *rand.Rand) string {
	separators := []string{"/", "/", "/", "//", "%2F", "%2f", "%5C", `\`, ""}
	segments := []string{"pub", "pub", "admin", "admin", "%61dmin", "..", "..", "%2e%2E", ".", "..;", "..%3b", ";x", "admin;x", "a:b", "a%3ab", "%0a", "%25"}
	path := "/" + segments[r.IntN(4)]
	for range r.IntN(6) {
		path += separators[r.IntN(len(separators))] + segments[r.IntN(len(segments))]
	}
	return path
}

func checkNormalize(t *testing.T, path string, settings uint8) {
	n := slashes([]string{"", "REJECT_REQUEST", "UNESCAPE_AND_FORWARD", "UNESCAPE_AND_REDIRECT"}[settings&3])
	n.MergeSlashes, n.InsecureDisablePathNormalization = settings&4 != 0, settings&8 != 0
	r := &Request{Path: path}
	redirect, err := Normalize(r, n)
	if err != nil {
		return
	}
	again := *r
	if redirect, err := Normalize(&again, n); redirect || err != nil || again.Path != r.Path {
		t.Fatalf("%q with %+v became %q, and then %q, redirect %t, %v", path, n, r.Path, again.Path, redirect, err)
	}
	if redirect && strings.HasPrefix(strings.ReplaceAll(r.Path, `\`, "/"), "//") {
		t.Fatalf("%q with %+v redirects to the host in %q", path, n, r.Path)
	}
	isDots := func(segment string) bool {
		decoded, err := url.PathUnescape(segment)
		return err != nil || decoded == "." || decoded == ".."
	}
	if !n.InsecureDisablePathNormalization && slices.ContainsFunc(strings.Split(strings.ReplaceAll(r.Path, `\`, "/"), "/"), isDots) {
		t.Fatalf("%q with %+v became %q, which has a dot segment or an invalid escape", path, n, r.Path)
	}
}

func TestNormalizeIsIdempotent(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	for range 20_000 {
		checkNormalize(t, randomPath(r), uint8(r.IntN(16)))
	}
}

func FuzzNormalize(f *testing.F) {
	f.Add(`/a/%2e./%2F\..%5c/b`, uint8(3))
	f.Add("/%25%32%46//.", uint8(6))
	f.Fuzz(checkNormalize)
}
