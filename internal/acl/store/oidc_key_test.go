package store

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"lictor/internal/test/fakeoidc"
)

// Servers generate the login key, preserve it across updates and never return it.
func TestLoginKeys(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	stored := func(name string) []byte {
		t.Helper()
		return AuthMethods.Get(h.Log.DB().Read(), name).LoginKey
	}
	mine := bytes.Repeat([]byte{1}, loginKeySize)
	change := methodChange("sso", "oidc", oidc(p))
	change.Method.LoginKey = mine
	made, err := h.SetAuthMethod(t.Context(), h.root, change)
	if err != nil {
		t.Fatal(err)
	}
	key := stored("sso")
	if len(key) != loginKeySize || bytes.Equal(key, mine) || made.LoginKey != nil {
		t.Errorf("made with the key %x, and told %x", key, made.LoginKey)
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
		t.Errorf("an update makes the key %x of %x: %v", stored("sso"), key, err)
	}
	h.method("other", "oidc", oidc(p))
	if bytes.Equal(stored("other"), key) {
		t.Error("two methods have one key")
	}
	h.method("signed", "jwt", map[string]any{"OIDCDiscoveryURL": p.URL})
	if stored("signed") != nil {
		t.Error("a method without browsers has a key")
	}
	if _, err := h.DeleteAuthMethod(t.Context(), h.root, &ByName{"sso"}); err != nil {
		t.Fatal(err)
	}
	h.method("sso", "oidc", oidc(p))
	if bytes.Equal(stored("sso"), key) {
		t.Error("a new method of the same name has the old key")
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
	const says = "lictor acl auth-method update -name=sso"
	if at, err := h.StartOIDC(t.Context(), nil, &OIDCStart{"sso", backTo, "mine", nil}); err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("%v, %v", at, err)
	}
	if made, err := h.FinishOIDC(t.Context(), nil, &OIDCCallback{"sso", "x", "x", "mine", nil}); err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("%v, %v", made, err)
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
