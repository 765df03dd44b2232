package config

import (
	"fmt"
	"testing"

	"lictor/internal/test/kit/typos"
)

func TestTyposInAgentAndServiceFiles(t *testing.T) {
	for _, clean := range []string{
		`{"acl": {"enabled": true, "tokens": {"agent": "a"}},
		  "services": [{"name": "web", "tags": ["a", "b"],
		    "connect": {"sidecar_service": {"port": 1}}}],
		  "encrypt": "k"}`,
		`acl { enabled = true tokens { agent = "a" } }
		 service { name = "web" checks = [{ ttl = "1s" }]
		   tags = ["a", "b"] }
		 encrypt = "k"`,
	} {
		typos.Check(t, clean, func(text string) ([]any, error) {
			root, p := parseAs([]byte(text), "hcl")
			if p != nil {
				return nil, fmt.Errorf("line %d: %s", p.Line, p.Text)
			}
			return withoutLines(root), nil
		})
	}
}

func withoutLines(v *value) []any {
	out := []any{v.kind, v.text, v.flag}
	for _, element := range v.list {
		out = append(out, withoutLines(element))
	}
	for _, f := range v.fields {
		out = append(out, f.name, withoutLines(f.value))
	}
	return out
}
