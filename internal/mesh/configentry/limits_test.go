package configentry

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/internal/foundation/inputlimit"
)

func TestOversizedEntriesAreRefusedButStillApplyFromTheLog(t *testing.T) {
	large := strings.Repeat("a{1,1000}", 11)
	permission := func(match string) string {
		return `"Sources":[{"Name":"a","Permissions":[{"Action":"allow","HTTP":{` + match + `}}]}]`
	}
	for _, c := range []struct{ kind, fields, want string }{
		{ServiceRouter, `"Routes":[{"Match":{"HTTP":{"PathRegex":"` + large + `"}}}]`, "too large"},
		{ServiceRouter, `"Routes":[{"Match":{"HTTP":{"Header":[{"Name":"a","Regex":"` + large + `"}]}}}]`, "too large"},
		{ServiceRouter, `"Routes":[{"Match":{"HTTP":{"QueryParam":[{"Name":"a","Regex":"` + large + `"}]}}}]`, "too large"},
		{ServiceRouter, `"Routes":[` + strings.Repeat(`{"Match":{"HTTP":{"PathRegex":"a{1,1000}"}}},`, 600) + `{}]`, "together"},
		{ServiceIntentions, permission(`"PathRegex":"` + large + `"`), "too large"},
		{ServiceIntentions, permission(`"Header":[{"Name":"a","Regex":"` + large + `"}]`), "too large"},
		{HTTPRoute, `"Rules":[{"Matches":[{"Path":{"Match":"regex","Value":"` + large + `"}}]}]`, "too large"},
		{ServiceResolver, `"Subsets":{"v1":{"Filter":"Node.Node matches \"` + large + `\""}}`, "too large"},
		{ProxyDefaults, `"Config":{"protocol":"http","a":` + strings.Repeat("[", 100) + strings.Repeat("]", 100) + `}`, "nested more than 64"},
	} {
		s := newService(t)
		s.mustWrite(t, entryJSON(ProxyDefaults, `"Config":{"protocol":"http"}`))
		entry := entryJSON(c.kind, c.fields)
		if got := s.write(t, entry); !strings.Contains(got, c.want) {
			t.Errorf("%.120s: got %q, want %q", entry, got, c.want)
		}
		if err := s.replay(t, entry); err != nil {
			t.Errorf("replay of %.120s: %v", entry, err)
		}
	}
}

func TestErrorListsAreLimited(t *testing.T) {
	const n = 10_000
	unknown := Form{"Kind": ServiceRouter, "Name": "web"}
	for i := range n {
		unknown[fmt.Sprint("key", i)] = true
	}
	_, wrongTypes := Parse(Form{"Kind": ServiceRouter, "Name": "web", "Routes" + strings.Repeat("_", n): slices.Repeat([]any{1.0}, n)})
	_, unknownKeys := Parse(unknown)
	invalid := admit("web", &ServiceSettings{EnvoyExtensions: make([]Extension, n)})
	for _, err := range []error{wrongTypes, unknownKeys, invalid} {
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "more than 20 errors") || strings.Count(text, "* ") != inputlimit.MaxErrors || len(text) > n {
			t.Errorf("%d bytes: %.200s", len(text), text)
		}
	}
}
