package store

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestSecretsOfAuthMethodsNeedACLWrite(t *testing.T) {
	h := newFixture(t)
	h.policy("auditor", `acl = "read"`)
	auditor := h.resolve(h.token(Token{Grants: Grants{Policies: []Link{{Name: "auditor"}}}}).SecretID)
	for _, key := range []string{"ServiceAccountJWT", "OIDCClientSecret", "serviceaccountjwt", `OIDC\u0043lientSecret`} {
		config := `{"Host": "https://example.com", "` + key + `": "s3cret"}`
		h.write(&SetAuthMethod{AuthMethod{Name: "login", Type: "kubernetes", Config: Document(config)}})
		read, _, err := Queries{h.Service}.AuthMethod(h.Log.DB().Read(), auditor, &Named{Name: "login"})
		if err != nil {
			t.Fatal(err)
		}
		var fields map[string]string
		if err := json.Unmarshal(read.Config, &fields); err != nil || len(fields) != 2 || fields["Host"] == "" || strings.Contains(string(read.Config), "s3cret") {
			t.Errorf("%s with acl:read: got %s, %v", key, read.Config, err)
		}
		if _, err := h.SetAuthMethod(t.Context(), h.root, &AuthMethodChange{*read}); err == nil || !strings.Contains(err.Error(), redactedSecret) {
			t.Errorf("%s: writing the placeholder back gives %v", key, err)
		}
		read, _, err = Queries{h.Service}.AuthMethod(h.Log.DB().Read(), h.root, &Named{Name: "login"})
		if err != nil || string(read.Config) != config {
			t.Errorf("%s with acl:write: got %v, %v", key, read, err)
		}
	}
}

func TestSecretInLegacyEncodingIsRefused(t *testing.T) {
	h := newFixture(t)
	m := AuthMethod{Name: "login", Type: "oidc", Config: Document("{\"OIDCClientSecret\": \"gr\xfcn\"}")}
	if _, err := h.SetAuthMethod(t.Context(), h.root, &AuthMethodChange{m}); err == nil || !strings.Contains(err.Error(), "UTF-8") {
		t.Errorf("got %v", err)
	}
}
