package agent

import (
	"net/http"
	"strings"
	"testing"
)

func TestTokenNamesOfConsul2AreIgnored(t *testing.T) {
	const token = "/v1/acl/token/00000000-aaaa-4aaa-8aaa-000000000003"
	const method = `{"Name": "ci", "Type": "jwt", "TokenNameFormat": "label", "Config": {"JWKSURL": "https://127.0.0.1:1/keys"}}`
	s := start(t, t.TempDir(), `acl { enabled = true tokens { initial_management = "`+xdsRootToken+`" default = "`+xdsRootToken+`" } }`)
	for _, write := range [][2]string{
		{"/v1/acl/token", `{"AccessorID": "00000000-aaaa-4aaa-8aaa-000000000003", "Name": "label"}`},
		{token, `{"Name": "label"}`},
		{token + "/clone", `{"Name": "label"}`},
		{"/v1/acl/auth-method", method},
		{"/v1/acl/auth-method/ci", method},
	} {
		if status, text := s.call("PUT", write[0], write[1]); status != http.StatusOK || strings.Contains(text, "label") {
			t.Errorf("%s: %d %s", write[0], status, text)
		}
	}
}
