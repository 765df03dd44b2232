package httprule

import (
	"math/rand/v2"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"
)

// The servers are modeled with the standard library, apart from the code under test.

func decoded(p string) string {
	text, err := url.PathUnescape(p)
	if err != nil {
		return p
	}
	return text
}

// cleaned merges slashes and resolves dots.
func cleaned(p string) string {
	clean := path.Clean(p)
	if clean != "/" && (strings.HasSuffix(p, "/") || strings.HasSuffix(p, "/.") || strings.HasSuffix(p, "/..")) {
		return clean + "/"
	}
	return clean
}

var pathParameters = regexp.MustCompile(`;[^/]*`)

func nginx(p string) string { return cleaned(decoded(p)) }

// servers map the path that they receive to the location that they serve.
var servers = map[string]func(string) string{
	"nginx":               nginx,
	"Tomcat":              func(p string) string { return nginx(pathParameters.ReplaceAllString(p, "")) },
	"Tomcat behind nginx": func(p string) string { return cleaned(pathParameters.ReplaceAllString(nginx(p), "")) },
	"Windows":             func(p string) string { return cleaned(strings.ReplaceAll(decoded(p), `\`, "/")) },
	"decodes only":        decoded,
	"merges only":         func(p string) string { return decoded(cleaned(p)) },
}

// A denyCase pairs permissions with the locations that they must deny.
type denyCase struct {
	permissions *Permissions
	denies      func(location string) bool
}

func denyCases(t testing.TB) []denyCase {
	under := func(prefix string) func(string) bool {
		return func(location string) bool { return strings.HasPrefix(location, prefix) }
	}
	return []denyCase{
		{compile(t, `deny {"PathPrefix": "/admin"}`), under("/admin")},
		{compile(t, `deny {"PathPrefix": "/pub/admin/"}`), under("/pub/admin/")},
		{compile(t, `deny {"PathPrefix": "/pub/a%3Ab"}`), under("/pub/a:b")},
		{compile(t, `deny {"PathPrefix": "/pub%2Fadmin"}`), under("/pub/admin")},
		{compile(t, `deny {"PathRegex": "/admin/.*"}`), under("/admin/")},
		{compile(t, `deny {"PathRegex": "/pub/a%3ab.*"}`), under("/pub/a:b")},
		{compile(t, `deny {"Header": [{"Name": ":path", "Prefix": "/admin"}]}`), under("/admin")},
		{compile(t, `deny {"PathExact": "/admin"}`), func(location string) bool { return location == "/admin" }},
		{compile(t, `allow {"PathPrefix": "/pub/"}`, denyRest), func(location string) bool { return !under("/pub/")(location) }},
	}
}

// checkDenyCases returns the number of cases that allow the path.
func checkDenyCases(t *testing.T, all []denyCase, path string) (allowed int) {
	r := &Request{Method: "GET", Path: path}
	if _, err := Normalize(r, normalization{}); err != nil {
		return 0
	}
	for i, g := range all {
		if g.permissions.Authorize(r, normalization{}, nil) != nil {
			continue
		}
		allowed++
		for name, locate := range servers {
			if location := locate(r.Path); g.denies(location) {
				t.Fatalf("case %d allows %q, forwarded as %q, which reaches %q in the server %q", i, path, r.Path, location, name)
			}
		}
	}
	return allowed
}

func TestNoPathReachesDeniedLocation(t *testing.T) {
	const paths = 4000
	r, all, allowed := rand.New(rand.NewPCG(2, 0)), denyCases(t), 0
	for range paths {
		allowed += checkDenyCases(t, all, randomPath(r))
	}
	if allowed < paths*len(all)/2 {
		t.Errorf("only %d of %d decisions allowed the request", allowed, paths*len(all))
	}
}

func FuzzNoPathReachesDeniedLocation(f *testing.F) {
	all := denyCases(f)
	f.Add("/pub/..%2Fadmin/%0a")
	f.Add("/pub/x;%5c//..;/a%3Ab")
	f.Fuzz(func(t *testing.T, path string) { checkDenyCases(t, all, path) })
}
