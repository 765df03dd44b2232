package acl

import (
	"fmt"
	"testing"

	"lictor/internal/test/kit/typos"
)

func TestTyposInTemplatedPolicies(t *testing.T) {
	for _, clean := range []string{
		`{"TemplatedPolicy": {"builtin/dns": [{}],
		  "builtin/service": [{"Name": "a"}, {"Name": "b"}]}}`,
		`{"TemplatedPolicies": [{"builtin/dns": {}, "builtin/service": {"Name": "a"}},
		  {"builtin/service": [{"Name": "b"}]}]}`,
		`TemplatedPolicies "builtin/dns" {}
		 TemplatedPolicies "builtin/service" { Name = "a" }
		 TemplatedPolicies "builtin/service" { Name = "b" }`,
	} {
		if got, err := decodeTemplates(clean); fmt.Sprint(got) != "map[builtin/dns:[map[]] builtin/service:[map[Name:a] map[Name:b]]]" {
			t.Errorf("%s: %v, %v", clean, got, err)
		}
		typos.Check(t, clean, decodeTemplates)
	}
}
