package store

import (
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	gojwt "github.com/golang-jwt/jwt/v5"

	"lictor/internal/acl"
	"lictor/internal/auth/awsiam"
	"lictor/internal/test/kit/fakeaws"
	"lictor/internal/test/kit/fakeoidc"
)

// validLogin creates the auth method "sso" of a type. It returns a login with a valid credential, and the name of a claim that has a value.
func validLogin(t *testing.T, h *fixture, kind string) (login func() (*Token, error), claim string) {
	bearer := "good"
	switch kind {
	case "oidc":
		h.method("sso", kind, oidc(fakeoidc.New(t)))
		return func() (*Token, error) { return h.browse(t) }, "value.user"
	case "jwt":
		i := newIssuer(t)
		h.method("sso", kind, map[string]any{"JWTValidationPubKeys": []string{i.pem()}, "ClaimMappings": map[string]string{"sub": "user"}})
		bearer, claim = i.sign(gojwt.MapClaims{"sub": "alice", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}), "value.user"
	case "kubernetes":
		const review = `{"status": {"authenticated": true, "user": {"username": "system:serviceaccount:prod:web", "uid": "u"}}}`
		k := httptest.NewTLSServer(page("application/json", review))
		t.Cleanup(k.Close)
		cert := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: k.Certificate().Raw}))
		h.method("sso", kind, map[string]string{"Host": k.URL, "CACert": cert, "ServiceAccountJWT": "a.reviewer's.token"})
		claim = "serviceaccount.name"
	case "aws-iam":
		a := fakeaws.Start(t)
		a.Principals["AKIAWEB"] = &fakeaws.Principal{Secret: "s", ARN: "arn:aws:iam::123456789012:user/web", UserID: "AIDAWEB"}
		h.method("sso", kind, map[string]any{"BoundIAMPrincipalARNs": []string{"arn:aws:iam::123456789012:user/web"}, "STSEndpoint": a.URL})
		signer := awsiam.Signer{Keys: awsiam.Keys{ID: "AKIAWEB", Secret: "s"}, STSEndpoint: a.URL}
		var err error
		if bearer, err = signer.BearerToken(t.Context()); err != nil {
			t.Fatal(err)
		}
		claim = "entity_name"
	}
	return func() (*Token, error) {
		return h.Login(t.Context(), acl.DenyAll(), &Login{AuthMethod: "sso", BearerToken: bearer})
	}, claim
}

func TestLoginWithoutGrantsReportsCause(t *testing.T) {
	for _, kind := range []string{"jwt", "oidc", "kubernetes", "aws-iam"} {
		for _, bindType := range []string{"role", "policy"} {
			t.Run(kind+"/"+bindType, func(t *testing.T) {
				h := newFixture(t)
				login, claim := validLogin(t, h, kind)
				var reported []string
				h.NothingGranted = func(method, cause string) { reported = append(reported, method+": "+cause) }
				denied := func(want string) {
					t.Helper()
					if _, err := login(); err == nil || err.Error() != "Permission denied" || !slices.Equal(reported, []string{"sso: " + want}) {
						t.Errorf("error %v, reported %q, want Permission denied and %q", err, reported, want)
					}
					reported = nil
				}
				denied("no binding rule matches")
				h.rule("sso", claim+" == other", "service", "web")
				denied("no binding rule matches")

				name := "of-${" + claim + "}"
				rule, err := h.SetBindingRule(t.Context(), h.root, &BindingRuleChange{BindingRule{AuthMethod: "sso", BindType: bindType, BindName: name}})
				if err != nil {
					t.Fatal(err)
				}
				denied(fmt.Sprintf("binding rule %s matches, but its %s does not exist: %s", rule.ID, bindType, name))

				h.rule("sso", "", "service", "web")
				if _, err := login(); err != nil || reported != nil {
					t.Errorf("with a grant: error %v, reported %q", err, reported)
				}
			})
		}
	}
}
