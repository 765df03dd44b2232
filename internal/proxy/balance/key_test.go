package balance

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy/httprule"
)

func hashWith(r *httprule.Request, clientAddr string, policies ...configentry.HashPolicy) (Key, []*http.Cookie) {
	return HashRequest(&configentry.LoadBalancer{Policy: "maglev", HashPolicies: policies}, r, clientAddr)
}

func field(kind, name string) configentry.HashPolicy {
	return configentry.HashPolicy{Field: kind, FieldValue: name}
}

func TestHashPolicies(t *testing.T) {
	r := &httprule.Request{Method: "GET", Host: "web", Path: "/p", Query: "?a=1&user=ann", Header: http.Header{
		"X-User": {"bob"}, "X-Group": {"y", "x"}, "Cookie": {"xid=1", `a=b; id="42"; id=43; json={"a":1}`},
	}}
	terminal := func(p configentry.HashPolicy) configentry.HashPolicy {
		p.Terminal = true
		return p
	}
	user, missing, source := field("header", "x-user"), field("header", "x-missing"), configentry.HashPolicy{SourceIP: true}
	for _, c := range []struct {
		policies []configentry.HashPolicy
		want     string // the values that are hashed
	}{
		{nil, ""},
		{[]configentry.HashPolicy{missing, field("cookie", "missing"), field("query_parameter", "missing"), {}}, ""},
		{[]configentry.HashPolicy{user, field("header", "X-Group")}, "bob x,y"},
		{[]configentry.HashPolicy{field("header", "Host"), field("header", ":path"), field("header", ":method")}, "web /p?a=1&user=ann GET"},
		{[]configentry.HashPolicy{field("cookie", "id"), field("cookie", "json")}, `42 {"a":1}`},
		{[]configentry.HashPolicy{field("query_parameter", "user"), source}, "ann 10.0.0.1"},
		{[]configentry.HashPolicy{terminal(user), source}, "bob"},
		{[]configentry.HashPolicy{terminal(missing), source}, "10.0.0.1"},
		{[]configentry.HashPolicy{user, terminal(missing), source}, "bob"},
	} {
		var want Key
		for value := range strings.FieldsSeq(c.want) {
			want.add(value)
		}
		if got, cookies := hashWith(r, "10.0.0.1:5000", c.policies...); got != want || cookies != nil {
			t.Errorf("%+v: key %v and cookies %v, want the key of %q", c.policies, got, cookies, c.want)
		}
	}
	if key, _ := hashWith(r, "@", source); key.Valid {
		t.Error("a client on a Unix socket has a source IP")
	}
	if key, _ := HashRequest(nil, r, ""); key.Valid {
		t.Error("a request has a key without a load balancer")
	}
	if got := r.Header["X-Group"]; got[0] != "y" {
		t.Errorf("the request's header changed to %q", got)
	}
}

func TestGeneratedCookieSelectsTheSameInstanceAgain(t *testing.T) {
	for config, attributes := range map[configentry.CookieConfig]string{
		{Session: true}: "; HttpOnly",
		{TTL: configentry.Nanoseconds(time.Hour), Path: "/app"}: "; Path=/app; Max-Age=3600; HttpOnly",
		{TTL: configentry.Nanoseconds(time.Millisecond)}:        "; Max-Age=1; HttpOnly",
	} {
		p := configentry.HashPolicy{Field: "cookie", FieldValue: "id", CookieConfig: &config}
		first, cookies := hashWith(&httprule.Request{}, "", p, p)
		if len(cookies) != 1 || cookies[0].String() != "id="+cookies[0].Value+attributes {
			t.Fatalf("%+v: cookies = %v", config, cookies)
		}
		second, more := hashWith(&httprule.Request{Header: http.Header{"Cookie": {"id=" + cookies[0].Value}}}, "", p, p)
		if !first.Valid || second != first || more != nil {
			t.Errorf("%+v: keys %v and %v, further cookies %v", config, first, second, more)
		}
		if other, _ := hashWith(&httprule.Request{}, "", p, p); other == first {
			t.Errorf("%+v: two new clients have the same key", config)
		}
	}
	for name, config := range map[string]configentry.CookieConfig{"id": {Path: "/"}, "invalid name": {Session: true}} {
		key, cookies := hashWith(&httprule.Request{}, "", configentry.HashPolicy{Field: "cookie", FieldValue: name, CookieConfig: &config})
		if key.Valid || cookies != nil {
			t.Errorf("%s: key %v and cookies %v, want neither", name, key, cookies)
		}
	}
}

// Proxies of different releases must send a key to the same instance.
func TestHashingIsStableAcrossReleases(t *testing.T) {
	b := seeded(weighted(1, 2, 3, 4), "maglev", nil)
	got := ""
	for _, user := range "0123456789abcdef" {
		r := &httprule.Request{Query: "?user=" + string(user)}
		key, _ := hashWith(r, "10.0.0.1:1", field("query_parameter", "user"), configentry.HashPolicy{SourceIP: true})
		got += b.Pick(key, nil, false).Address
	}
	if want := "ddadddccdddabdca"; got != want {
		t.Errorf("instances = %s, want %s", got, want)
	}
}
