package preparedquery

import (
	"strings"
	"testing"

	"lictor/internal/acl"
)

func testScope() *scope {
	return &scope{full: "q-web-10", prefix: "q-", suffix: "web-10", matches: []string{"q-web-10", "web", "10", ""}, remaining: maxRendered}
}

func TestExpressions(t *testing.T) {
	for expression, want := range map[string]string{
		`match(3) == "" ? "none" : match(3)`:               "none",
		`match(1) != "" ? "${match(1)}-a" : "b"`:           "web-a",
		`name.full=="q-web-10"?name.suffix:name.prefix`:    "web-10",
		`false ? "a" : true ? "b" : "c"`:                   "b",
		`true ? false ? "a" : "b" : "c"`:                   "b",
		`true || false && false`:                           "true",
		`(true || false) && false`:                         "false",
		`!true || true`:                                    "true",
		`!(1 == 1)`:                                        "false",
		`1 < 2 == true`:                                    "true",
		`match(2) > 9 && match(2) >= 10 && match(2) <= 10`: "true",
		`match(2) < 10`:                                    "false",
		`10 == "010"`:                                      "true",
		`"010" == 10`:                                      "false",
		`true == "1"`:                                      "true",
		`match(3) != "" && match(3) < 5`:                   "false",
		`match(3) == "" || match(3) < 5`:                   "true",
		`true ? "a" : match("x")`:                          "a",
		`match(true ? 1 : 2)`:                              "web",
		`match(99999999999999999999)`:                      "",
		`match("-1")`:                                      "",
		"\ttrue\n? 007 : 1":                                "7",
		`"}:\"\\\n$${x}"`:                                  "}:\"\\\n${x}",
	} {
		if got, err := testScope().interpolate("<${" + expression + "}>"); err != nil || got != "<"+want+">" {
			t.Errorf("%s: got %q, %v; want %q", expression, got, err, want)
		}
	}
}

func TestInvalidExpressions(t *testing.T) {
	for expression, want := range map[string]string{
		`true ? "a"`:                        `expected ":" but found "}"`,
		`true ? "a" : nope`:                 "unknown variable accessed: nope",
		`match(1) ? "a" : "b"`:              `"web" is not a Boolean value`,
		`true && match(1)`:                  `"web" is not a Boolean value`,
		`match(1) < 2`:                      `"web" is not a 64-bit integer`,
		`match(true)`:                       `"true" is not an integer`,
		`1 + 2`:                             `expected "}" but found "+"`,
		`"a`:                                "unterminated string",
		`"\t"`:                              "invalid escape",
		strings.Repeat("(", 100):            "levels deep",
		strings.Repeat("!", 100):            "levels deep",
		strings.Repeat(`"${`, 100):          "levels deep",
		strings.Repeat("false ? 1 : ", 100): "levels deep",
	} {
		if got, err := testScope().interpolate("${" + expression + "}"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: got %q, %v; want %s", expression, got, err, want)
		}
	}
}

func templateFor(service string) Query {
	return Query{Name: "q-", Template: Template{Type: PrefixMatch}, Service: Service{Service: service}}
}

func TestUpdateAddsConditions(t *testing.T) {
	k := newManager(t)
	conditional := templateFor(`${name.suffix == "" ? "web" : name.suffix}`)
	conditional.ID = k.add(t, templateFor(`${ match ( 01 ) }${name.full}$${true}`))
	if _, err := k.Update(t.Context(), acl.AllowAll(), &Set{Query: conditional}); err != nil {
		t.Fatal(err)
	}
	if empty, named := k.run(t, "q-").Service, k.run(t, "q-db").Service; empty != "web" || named != "db" {
		t.Errorf("got %q and %q", empty, named)
	}
}

// A leader of 0.3.0 logs these templates, and its Apply rejects them. A newer replica must reject them too.
func TestOldLogEntriesWithConditionsFail(t *testing.T) {
	k := newManager(t)
	for _, service := range []string{`${true ? "a" : "b"}`, `${"a"}`, `${1}`, `${(name.full)}`, "${\tname.full}", `${match("1")}`} {
		if _, err := k.Log.Apply(t.Context(), &Set{Query: templateFor(service)}); err == nil {
			t.Errorf("%s was stored", service)
		}
	}
}
