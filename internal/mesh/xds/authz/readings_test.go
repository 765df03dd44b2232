package authz

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/re2"
	"lictor/internal/test/kit/intentionmodel"
)

func TestRulesCoverEveryReading(t *testing.T) {
	compiled, verdicts := map[string]*regexp.Regexp{}, map[intentionmodel.Verdict]int{}
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		model := intentionmodel.RandomPolicy(r)
		rules := policyOf(model).rules(true)
		for range 30 {
			sent := intentionmodel.RandomRequest(r)
			e := request(sent.Call, ca.ServiceID("new.consul", "dc1", sent.Source).String(), "", compiled)
			e.path = sent.Forwarded
			if lines := sent.TeamLines(); len(lines) > 1 {
				e.headers["team"] = strings.Join(lines, ",")
				e.lines = intentionmodel.Pick(r, nil, map[string][]string{"team": lines})
			}
			want := model.Decide(sent)
			verdicts[want]++
			if got := e.allows(rules); want != intentionmodel.Either && got != (want == intentionmodel.Arrives) {
				t.Fatalf("seed %d: allowed = %t for %+v with the lines %v under %s", seed, got, sent, e.lines, model)
			}
		}
	}
	if verdicts[intentionmodel.Either] > min(verdicts[intentionmodel.Arrives], verdicts[intentionmodel.Denied])/4 {
		t.Errorf("the model decides too few requests: %v", verdicts)
	}
}

func TestDeniedSpellings(t *testing.T) {
	type criteria = configentry.HTTPPermission
	keepEscapes := configentry.Normalization{PathWithEscapedSlashesAction: "KEEP_UNCHANGED"}
	for _, c := range []struct {
		deny            criteria
		normalization   configentry.Normalization
		denied, allowed string
	}{
		{deny: criteria{PathPrefix: "/admin"}, denied: "//admin /%2Fadmin/x /;a/admin /x/..%2Fadmin /x/..%3B/admin /.%5Cadmin",
			allowed: "/x/admin /projects/group%2Fname /a//b /cart;id=1 /files/..hidden /a%2F..b"},
		{deny: criteria{PathExact: "/café"}, denied: "/caf%C3%A9 /caf%c3%a9;x", allowed: "/cafe /caf%C3%A9/x"},
		{deny: criteria{PathExact: "/a%3ab%20c"}, denied: "/a:b%20c /a%3Ab%20c", allowed: "/a:b"},
		{deny: criteria{PathRegex: `(?i)^/Jobs/\d+:stop$`}, denied: "/jobs//1%3astop;x /JOBS%2f2:STOP", allowed: "/jobs/x:stop /jobs/1:stop/x"},
		{deny: criteria{PathRegex: `.*%2F.*`}, denied: "/a%2Fb /a%2fb", allowed: "/a/b"},
		{deny: criteria{PathRegex: `.*//.*`}, denied: "/a//b", allowed: "/a/b"},
		{deny: criteria{PathPrefix: "/", Methods: []string{"PUT"}}, allowed: "/a/..%2Fb"},
		{deny: criteria{PathPrefix: "/a/b"}, normalization: keepEscapes, denied: "/a//b /x/..;/a/b", allowed: "/a%2Fb /x/..%2Fa/b"},
		{deny: criteria{PathPrefix: "/a/b"}, normalization: configentry.Normalization{InsecureDisablePathNormalization: true},
			denied: "/a/b", allowed: "/a//b /x/../a/b"},
	} {
		deny := &configentry.Intention{SourceName: "*", Permissions: []*configentry.Permission{{Action: configentry.Deny, HTTP: &c.deny}}}
		rules := Policy{DefaultAllow: true, Normalization: c.normalization, Intentions: []*configentry.Intention{deny}}.rules(true)
		for want, paths := range map[bool]string{true: c.allowed, false: c.denied} {
			for path := range strings.FieldsSeq(paths) {
				if e := (evaluator{path: path, compiled: map[string]*regexp.Regexp{}}); e.allows(rules) != want {
					t.Errorf("with a deny of %+v and %+v: want allowed = %t for %s", c.deny, c.normalization, want, path)
				}
			}
		}
	}
}

func TestSpellingsHaveNoWideEscapes(t *testing.T) {
	for _, pattern := range []string{`/\pL+`, `(?i)/[^a-z]`, `/[éü]`, "/\u200b", `/\p{Greek}`} {
		got := everySpelling(&configentry.HTTPPermission{PathRegex: pattern}, "/")
		if strings.Contains(got, `\x{`) || strings.ContainsFunc(got, func(r rune) bool { return r > unicode.MaxASCII }) {
			t.Errorf("%s: got %.200s", pattern, got)
		}
	}
}

func TestOtherThan(t *testing.T) {
	for _, text := range []string{"a", `^]\-[é.`, strings.Repeat("key", 2000)} {
		pattern := otherThan(text, false)
		if err := re2.Check(pattern); err != nil {
			t.Fatalf("%.20q: %v", text, err)
		}
		other := regexp.MustCompile("^(?:" + pattern + ")$")
		if other.MatchString(text) || !other.MatchString("") || !other.MatchString("x"+text) || other.MatchString(text+"x") == (len(text) > maxComparedRunes) {
			t.Errorf("%.20q: got %.100s", text, pattern)
		}
	}
}

// The handshake must refuse no caller that the intentions allow. If only named services may connect, it refuses all others.
func TestAdmittedFollowsModel(t *testing.T) {
	e, lists := evaluator{compiled: map[string]*regexp.Regexp{}}, 0
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		model := intentionmodel.RandomPolicy(r)
		admitted := policyOf(model).Admitted()
		if admitsOthers := model.Allows(false, intentionmodel.Call{Source: "unnamed"}); admitsOthers != (admitted == nil) {
			t.Fatalf("seed %d: got %v under %s", seed, admitted, model)
		} else if admitsOthers {
			continue
		}
		lists++
		for range 10 {
			c := intentionmodel.RandomCall(r)
			id := ca.ServiceID("old.consul", "dc2", c.Source).String()
			if got := slices.ContainsFunc(admitted, func(m *matcherv3.StringMatcher) bool { return e.text(m, id) }); got != model.Allows(false, c) {
				t.Fatalf("seed %d: admitted = %t for %s under %s", seed, got, id, model)
			}
		}
	}
	if lists < 100 {
		t.Errorf("only %d policies named their callers", lists)
	}
}

func TestAllowListStaysClosedWithoutNormalization(t *testing.T) {
	list := []*configentry.Permission{{Action: configentry.Allow, HTTP: &configentry.HTTPPermission{PathPrefix: "/public/"}}}
	p := Policy{DefaultAllow: true, Intentions: []*configentry.Intention{
		{SourceName: "*", DestinationName: "web", Permissions: list}, {SourceName: "*", DestinationName: "*", Action: configentry.Deny}}}
	for path, want := range map[string]bool{"/public/a": true, "/admin": false} {
		e := evaluator{path: path, headers: map[string]string{":path": path}, compiled: map[string]*regexp.Regexp{}}
		if e.allows(p.WithoutNormalization(false).rules(true)) != want {
			t.Errorf("want allowed = %t for %s", want, path)
		}
	}
}
