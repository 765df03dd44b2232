package httpapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/filter"
	"lictor/internal/mesh/configentry"
)

// checkFilters evaluates expressions against one row. Each want is "true", "false" or the text of a parse error.
func checkFilters[T any](t *testing.T, rowJSON string, cases [][2]string) {
	t.Helper()
	var row T
	if err := json.Unmarshal([]byte(rowJSON), &row); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		var got string
		if f, err := filter.New[T](c[0]); err != nil {
			got = strings.TrimPrefix(err.Error(), "Failed to create boolean expression evaluator: ")
		} else if keep, err := f.Keep(row); err != nil {
			got = "evaluation failed: " + err.Error()
		} else {
			got = fmt.Sprint(keep)
		}
		if got != c[1] {
			t.Errorf("%s\n got %s\nwant %s", c[0], got, c[1])
		}
	}
}

func TestFilterHealthEntry(t *testing.T) {
	checkFilters[*catalog.Entry](t, `{
		"Node": {"Node": "n1", "Meta": {"rack": "r1", "a.b": "", "/dir": "x"}},
		"Service": {"Service": "web", "Port": 80, "Tags": ["v1", "/api"], "TaggedAddresses": {"lan": {"Port": 81}},
			"Proxy": {"Expose": {"Paths": [{"Path": "/health"}]}}},
		"Checks": [{"Status": "passing"}, {"Status": "critical", "ServiceTags": ["v1"]}]}`, [][2]string{
		{`Service.Port == 80`, "true"},
		{`Service.Port == "0x50"`, "true"},
		{`Service.EnableTagOverride == f`, "true"},
		{`we in Service.Service`, "true"},
		{`Service.Tags not contains v`, "true"},
		{`rack in Node.Meta`, "true"},
		{`Node.Meta["a.b"] == ""`, "true"},
		{`Service["TaggedAddresses"].lan.Port == 81`, "true"},

		// A string that looks like a JSON Pointer is still a string.
		{`"/api" in Service.Tags`, "true"},
		{`Service.Proxy.Expose.Paths.Path == "/health"`, "true"},
		{`Service.Proxy.Expose.Paths.Path == "health"`, "false"},
		{`Node.Meta["/dir"] == x`, "true"},

		// A selector through a slice matches if any element does, also with a negated operator.
		{`Checks.Status == critical`, "true"},
		{`Checks.Status != critical`, "true"},
		{`not Checks.Status == critical`, "false"},
		{`v1 in Checks.ServiceTags`, "true"},
		{`Checks is not empty`, "true"},
		{`Service.Proxy.Upstreams.DestinationName != db`, "false"},

		// Missing map keys and nil pointers.
		{`Node.Meta.zone == ""`, "false"},
		{`Node.Meta.zone != x`, "true"},
		{`x in Node.Meta.zone`, "false"},
		{`Node.Meta.zone matches x`, "false"},
		{`Node.Meta.zone not matches x`, "true"},
		{`Service.TaggedAddresses.wan.Port == 0`, "false"},
		{`Service.Weights.Passing == 0`, "false"},
		{`Service.Weights.Passing != 0`, "true"},

		{`Service.Nope.x == 1`, `Selector "Service.Nope" is not valid`},
		{`service.Port == 1`, `Selector "service" is not valid`},
		{`Node.CreateIndex == 1`, `Selector "Node.CreateIndex" is not valid`},
		{`Node.Meta.a.b == 1`, `Selector "Node.Meta.a.b" is not valid`},
		{`Service.Tags["0"] == v1`, `Selector "Service.Tags.0" is not valid`},
		{`Service.Tags == v1`, `Invalid match operator "Equal" for selector "Service.Tags"`},
		{`Service.Port contains 8`, `Invalid match operator "In" for selector "Service.Port"`},
		{`Checks not contains x`, `Invalid match operator "Not In" for selector "Checks"`},
		{`Node.Node is empty`, `Invalid match operator "Is Empty" for selector "Node.Node"`},
		{`Service.Port matches 8`, `Invalid match operator "Matches" for selector "Service.Port"`},
		{`Service.Port == 1.5`, `Failed to coerce value "1.5" for selector "Service.Port": expected a whole number`},
		{`Node.Node matches "("`, "Failed to compile regular expression \"(\": error parsing regexp: missing closing ): `(`"},
	})
}

func TestFilterOtherRowTypes(t *testing.T) {
	checkFilters[Member](t, `{"Port": 8301, "Tags": {"role": "consul"}}`, [][2]string{
		{`Port == 8301 and Tags.role == consul`, "true"},
		{`Port == 70000`, `Failed to coerce value "70000" for selector "Port": expected a whole number from 0 to 65535`},
	})
	checkFilters[*AgentService](t, `{"Service": "web"}`, [][2]string{
		{`Proxy.Upstreams is empty`, "true"},
		{`Proxy.Upstreams.DestinationName != db`, "true"},
		{`Proxy.Mode matches ".*"`, "false"},
		{`Datacenter == dc1`, `Selector "Datacenter" is not valid`},
	})
	checkFilters[*configentry.Intention](t, `{"Hash": "Bw==", "Permissions": [{"HTTP": {"PathPrefix": "/v1"}}]}`, [][2]string{
		{`Permissions.HTTP.PathPrefix == "/v1"`, "true"},
		{`7 in Hash`, "true"},
		{`CreatedAt == 1`, `Invalid match operator "Equal" for selector "CreatedAt"`},
		{`CreatedAt.wall == 1`, `Selector "CreatedAt.wall" is not valid`},
	})
}

// Consul rejects the syntax that go-bexpr added after 0.1.2, and its errors do not suggest it.
func TestFilterSyntaxErrors(t *testing.T) {
	const operators = `no match found, expected: "!=", "==", "contains", "in", "is", "matches", "not" or [ \t\r\n]`
	checkFilters[*catalog.Instance](t, `{}`, [][2]string{
		{`Meta.a/b == x`, `1:7 (6): no match found, expected: "!=", ".", "==", "[", [ \t\r\n] or [a-zA-Z0-9_]`},
		{`Tags.0 == x`, `1:6 (5): no match found, expected: [a-zA-Z]`},
		{`Tags is nil`, `1:9 (8): no match found, expected: "empty", "not" or [ \t\r\n]`},
		{`Tags is not nil`, `1:13 (12): no match found, expected: "empty" or [ \t\r\n]`},
		{`any Tags as t { t == x }`, `1:5 (4): ` + operators},
		{`any in Tags`, "false"},
		{`"/Port" == 1`, `1:9 (8): no match found, expected: "in", "not" or [ \t\r\n]`},
		{`== 1`, "1:1 (0): no match found, expected: \"(\", \"-\", \"0\", \"\\\"\", \"`\", \"not\", [ \\t\\r\\n], [1-9] or [a-zA-Z]"},
	})
}
