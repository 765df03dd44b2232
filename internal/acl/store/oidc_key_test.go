package store

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"lictor/internal/test/kit/fakeoidc"
)

// Servers generate the login key, preserve it across updates and never return it.
func TestLoginKeys(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	stored := func(name string) []byte {
		t.Helper()
		return AuthMethods.Get(h.Log.DB().Read(), name).LoginKey
	}
	supplied := bytes.Repeat([]byte{1}, loginKeySize)
	change := methodChange("sso", "oidc", oidc(p))
	change.Method.LoginKey = supplied
	created, err := h.SetAuthMethod(t.Context(), h.root, change)
	if err != nil {
		t.Fatal(err)
	}
	key := stored("sso")
	if len(key) != loginKeySize || bytes.Equal(key, supplied) || created.LoginKey != nil {
		t.Errorf("stored login key %x, returned %x; want a generated key that is not returned", key, created.LoginKey)
	}
	read, _, err := h.Queries().AuthMethod(h.Log.DB().Read(), h.root, &Named{Name: "SSO"})
	if err != nil || read.LoginKey != nil || read.Name != "sso" {
		t.Errorf("read: %+v, %v", read, err)
	}
	if text, err := json.Marshal(AuthMethods.Get(h.Log.DB().Read(), "sso")); err != nil || strings.Contains(string(text), "LoginKey") {
		t.Errorf("as JSON: %s, %v", text, err)
	}
	change.Method.Type = "" // unchanged
	change.Method.Description = "new"
	if _, err := h.SetAuthMethod(t.Context(), h.root, change); err != nil || !bytes.Equal(stored("sso"), key) {
		t.Errorf("login key after an update is %x, want %x: %v", stored("sso"), key, err)
	}
	h.method("other", "oidc", oidc(p))
	if bytes.Equal(stored("other"), key) {
		t.Error("two auth methods share a login key")
	}
	h.method("signed", "jwt", map[string]any{"OIDCDiscoveryURL": p.URL})
	if stored("signed") != nil {
		t.Error("a JWT auth method has a login key")
	}
	if _, err := h.DeleteAuthMethod(t.Context(), h.root, &ByName{"sso"}); err != nil {
		t.Fatal(err)
	}
	h.method("sso", "oidc", oidc(p))
	if bytes.Equal(stored("sso"), key) {
		t.Error("a recreated auth method reuses the old login key")
	}
}

// A method stored without a login key rejects logins until it is updated.
func TestMethodWithoutLoginKey(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	bare := methodChange("sso", "oidc", oidc(p)).Method
	if _, err := h.Log.Apply(t.Context(), &SetAuthMethod{bare}); err != nil {
		t.Fatal(err)
	}
	h.rule("sso", "", "service", "web")
	const wantErr = "lictor acl auth-method update -name=sso"
	if at, err := h.StartOIDC(t.Context(), nil, &OIDCStart{"sso", redirectURI, "mine", nil}); err == nil || !strings.Contains(err.Error(), wantErr) {
		t.Errorf("%v, %v", at, err)
	}
	if token, err := h.FinishOIDC(t.Context(), nil, &OIDCCallback{"sso", "x", "x", "mine", nil}); err == nil || !strings.Contains(err.Error(), wantErr) {
		t.Errorf("%v, %v", token, err)
	}
	read, _, err := h.Queries().AuthMethod(h.Log.DB().Read(), h.root, &Named{Name: "sso"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h.SetAuthMethod(t.Context(), h.root, &AuthMethodChange{*read}); err != nil { // as the command does
		t.Fatal(err)
	}
	if _, err := h.browse(t); err != nil {
		t.Error(err)
	}
}
