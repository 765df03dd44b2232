// Package intentioncases holds the cases of intention precedence. Every package that decides precedence runs them: configentry
// for the HTTP API and for topology, xds/authz for Envoy, and the built-in proxy.
package intentioncases

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// Every case is about traffic from Source to Destination.
const Source, Destination = "web", "db"

// An intention is "SOURCE DESTINATION ACTION". A source can end in "@PEER". The action l7 allows every HTTP request, which
// denies a TCP connection. The outcome is allow, deny, default, or l7 if such an intention decides.
var cases = []struct{ name, intentions, want string }{
	{"no intentions", "", "default"},
	{"exact allow", "web db allow", "allow"},
	{"exact deny", "web db deny", "deny"},
	{"wildcard source allow", "* db allow", "allow"},
	{"wildcard source deny", "* db deny", "deny"},
	{"wildcard destination allow", "web * allow", "allow"},
	{"wildcard destination deny", "web * deny", "deny"},
	{"two wildcards allow", "* * allow", "allow"},
	{"two wildcards deny", "* * deny", "deny"},

	{"exact allow beats all wildcards", "web db allow, * db deny, web * deny, * * deny", "allow"},
	{"exact deny beats all wildcards", "web db deny, * db allow, web * allow, * * allow", "deny"},
	{"exact destination allow beats exact source", "* db allow, web * deny, * * deny", "allow"},
	{"exact destination deny beats exact source", "* db deny, web * allow, * * allow", "deny"},
	{"exact source allow beats two wildcards", "web * allow, * * deny", "allow"},
	{"exact source deny beats two wildcards", "web * deny, * * allow", "deny"},

	{"other sources", "api db allow, worker db deny, api * deny", "default"},
	{"other destinations", "web cache allow, * queue deny", "default"},
	{"opposite direction", "db web allow", "default"},
	{"similar names", "we db allow, web2 db deny, w.b db allow, web db2 deny", "default"},
	{"another source does not hide a wildcard destination", "api db deny, web * allow", "allow"},

	{"peer sources", "web@east db allow, *@east db deny, web@west db deny", "default"},
	{"a peer source does not hide a local allow", "web@east db deny, *@east db deny, * * allow", "allow"},
	{"a peer source does not hide a local deny", "web@east db allow, *@east db allow, web * deny", "deny"},

	{"permissions", "web db l7", "l7"},
	{"permissions beat a wildcard allow", "web db l7, * db allow", "l7"},
	{"wildcard permissions beat a wildcard destination", "* db l7, web * allow", "l7"},
	{"permissions beat a wildcard deny", "web db l7, * db deny", "l7"},
	{"exact deny beats wildcard permissions", "web db deny, * db l7", "deny"},
	{"exact allow beats wildcard permissions", "web db allow, * db l7", "allow"},
	{"permissions of another source", "api db l7", "default"},
}

// A Case is a state that holds the intentions of one case.
type Case struct {
	Service      *configentry.Service
	Tx           *state.Tx
	Intentions   []*configentry.Intention // to Destination, as /v1/connect/intentions/match lists them
	DefaultAllow bool
}

// Run checks a decision about a TCP connection against every case, under both default policies and with the sources in both orders.
func Run(t *testing.T, allows func(*testing.T, Case) bool) { run(t, false, allows) }

// RunRequests is Run for a decision about an HTTP request.
func RunRequests(t *testing.T, allows func(*testing.T, Case) bool) { run(t, true, allows) }

func run(t *testing.T, http bool, allows func(*testing.T, Case) bool) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			intentions := strings.FieldsFunc(c.intentions, func(r rune) bool { return r == ',' })
			for range 2 {
				for _, defaultAllow := range []bool{true, false} {
					want := c.want == "allow" || (c.want == "default" && defaultAllow) || (c.want == "l7" && http)
					if got := allows(t, store(t, intentions, defaultAllow)); got != want {
						t.Errorf("%q with default allow = %t: allowed = %t, want %t", intentions, defaultAllow, got, want)
					}
				}
				slices.Reverse(intentions)
			}
		})
	}
}

func store(t *testing.T, intentions []string, defaultAllow bool) Case {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log, err := state.NewLocal(1, append(configentry.Tables(), catalog.Tables()...)...)
	check(err)
	c := Case{Service: &configentry.Service{Log: log, DefaultDeny: !defaultAllow}, DefaultAllow: defaultAllow}
	for _, text := range entries(intentions) {
		var form configentry.Form
		check(json.Unmarshal([]byte(text), &form))
		entry, err := configentry.Parse(form)
		check(err)
		_, err = c.Service.Put(t.Context(), acl.AllowAll(), &configentry.Put{Entry: *entry})
		check(err)
	}
	c.Tx = log.DB().Read()
	c.Intentions, err = configentry.IntentionsTo(c.Tx, Destination)
	check(err)
	return c
}

// entries returns the JSON of the config entries that hold the intentions.
func entries(intentions []string) []string {
	sources := map[string][]string{}
	for _, text := range intentions {
		words := strings.Fields(text)
		name, peer, _ := strings.Cut(words[0], "@")
		rule := fmt.Sprintf(`"Action": %q`, words[2])
		if words[2] == "l7" {
			rule = `"Permissions": [{"Action": "allow", "HTTP": {"PathPrefix": "/"}}]`
		}
		sources[words[1]] = append(sources[words[1]], fmt.Sprintf(`{"Name": %q, "Peer": %q, %s}`, name, peer, rule))
	}
	all := []string{`{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}`} // permissions require it
	for destination, list := range sources {
		all = append(all, fmt.Sprintf(`{"Kind": "service-intentions", "Name": %q, "Sources": [%s]}`, destination, strings.Join(list, ",")))
	}
	return all
}
