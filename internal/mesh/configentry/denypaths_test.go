package configentry

import (
	"encoding/json"
	"strings"
	"testing"

	"lictor/internal/acl"
)

func (s *Service) upsertDeny(t *testing.T, source, criteria string) error {
	t.Helper()
	deny := &Permission{Action: Deny}
	if err := json.Unmarshal([]byte("{"+criteria+"}"), &deny.HTTP); err != nil {
		t.Fatal(err)
	}
	change, err := Exact(&Intention{SourceName: source, DestinationName: "web", Permissions: []*Permission{deny}}, UpsertIntention)
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.ChangeIntention(t.Context(), acl.AllowAll(), change)
	return err
}

func TestDenyWithAPatternIsRefusedUnlessStored(t *testing.T) {
	for criteria, advice := range map[string]string{
		`"PathPrefix":"/admin/*"`:          `PathPrefix = "/admin/"`,
		`"PathPrefix":"/admin/.*"`:         `PathPrefix = "/admin/"`,
		`"PathExact":"/admin/**"`:          `PathPrefix = "/admin/"`,
		`"PathExact":"/users/{id}"`:        `PathRegex = "/users/[^/]*"`,
		`"PathPrefix":"/api/*/admin"`:      `PathRegex = "/api/[^/]*/admin.*"`,
		`"PathExact":"/v1.0/{id}/keys/*"`:  `PathRegex = "/v1\\.0/[^/]*/keys/.*"`,
		`"PathExact":"/debug?full=1"`:      `PathExact = "/debug"`,
		`"PathPrefix":"/app#admin"`:        `PathPrefix = "/app"`,
		`"PathRegex":"/admin/*"`:           `PathPrefix = "/admin/"`,
		`"PathRegex":"^/admin/*"`:          `PathPrefix = "/admin/"`,
		`"PathRegex":"^/api/*/admin/*$"`:   `PathRegex = "/api/[^/]*/admin/.*"`,
		`"PathRegex":"^/v1.0/admin*$"`:     `PathPrefix = "/v1.0/admin"`,
		`"PathRegex":"/users/{id}/secret"`: `PathRegex = "/users/[^/]*/secret"`,
	} {
		s := newService(t)
		s.mustWrite(t, webHTTP)
		text := entryJSON(ServiceIntentions, denyOf(criteria))
		if got := s.write(t, text); !strings.Contains(got, "write "+advice) {
			t.Errorf("%s in an entry: got %q, want the advice %s", criteria, got, advice)
		}
		if err := s.upsertDeny(t, "a", criteria); err == nil || !strings.Contains(err.Error(), "write "+advice) {
			t.Errorf("%s in an intention: got %v, want the advice %s", criteria, err, advice)
		}
		s.mustWrite(t, strings.Replace(text, `"deny"`, `"allow"`, 1)) // fails closed

		if err := s.replay(t, text); err != nil {
			t.Fatalf("%s from the log: %v", criteria, err)
		}
		s.mustWrite(t, text)
		if err := s.upsertDeny(t, "a", criteria); err != nil {
			t.Errorf("%s, stored: %v", criteria, err)
		}
		if s.upsertDeny(t, "b", criteria) == nil {
			t.Errorf("%s was accepted for another source", criteria)
		}
		field, value, _ := strings.Cut(advice, " = ")
		if err := s.upsertDeny(t, "b", `"`+field+`":`+value); err != nil {
			t.Errorf("%s: the advice is refused: %v", criteria, err)
		}
	}
}

func TestDenyWithARegularExpressionIsAccepted(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, webHTTP)
	for _, expression := range []string{
		`/admin`, `/admin/.*`, `/*admin/.*`, `/logs-\\*`, `/users/[0-9]*`, `(/admin/*)`, `/a{2}`, `/admin/?`,
		`^/metrics/*$`, `/v1.0/metrics/*$`,
	} {
		s.mustWrite(t, entryJSON(ServiceIntentions, denyOf(`"PathRegex":"`+expression+`"`)))
	}
}

func TestDenyOfAHeaderValueThatNoRequestHasIsRefusedUnlessStored(t *testing.T) {
	for condition, refused := range map[string]bool{
		`"Exact":"prod "`:               true,
		`"Exact":"\tprod"`:              true,
		`"Prefix":" prod"`:              true,
		`"Suffix":"prod "`:              true,
		`"Prefix":"Bearer "`:            false,
		`"Suffix":" prod"`:              false,
		`"Contains":" prod "`:           false,
		`"Exact":"prod ","Invert":true`: false,
	} {
		s := newService(t)
		s.mustWrite(t, webHTTP)
		text := entryJSON(ServiceIntentions, denyOf(`"Header":[{"Name":"x-env",`+condition+`}]`))
		if got := s.write(t, text); strings.HasSuffix(got, `write "prod"`) != refused {
			t.Errorf("%s: got %q, want refused = %v", condition, got, refused)
		}
		if err := s.replay(t, text); err != nil {
			t.Fatalf("%s from the log: %v", condition, err)
		}
		s.mustWrite(t, text)
	}
}

func TestShadowedDenies(t *testing.T) {
	for _, c := range []struct {
		allow, deny HTTPPermission
		shadowed    bool
	}{
		{HTTPPermission{PathPrefix: "/"}, HTTPPermission{PathPrefix: "/admin"}, true},
		{HTTPPermission{PathPrefix: "/"}, HTTPPermission{Methods: []string{"PUT"}}, true},
		{HTTPPermission{PathPrefix: "/api"}, HTTPPermission{PathExact: "/api/keys"}, true},
		{HTTPPermission{PathPrefix: "/"}, HTTPPermission{PathPrefix: "/"}, false},
		{HTTPPermission{PathPrefix: "/api/public"}, HTTPPermission{PathPrefix: "/api"}, false},
		{HTTPPermission{PathPrefix: "/api"}, HTTPPermission{PathRegex: ".*/keys"}, false},
		{HTTPPermission{PathPrefix: "/", Methods: []string{"GET"}}, HTTPPermission{PathPrefix: "/admin"}, false},
	} {
		permissions := []*Permission{{Action: Allow, HTTP: &c.allow}, {Action: Deny, HTTP: &c.deny}}
		e, err := NewEntry(ServiceIntentions, "web", &Intentions{Sources: []*Source{{Name: "a", Permissions: permissions}}})
		if err != nil {
			t.Fatal(err)
		}
		if got := ShadowedDenies(e); (len(got) > 0) != c.shadowed {
			t.Errorf("%s: got %q", e.Text, got)
		}
	}
}
