package store

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/auth/awsiam"
	"lictor/internal/test/kit/fakeaws"
)

func TestLoginByAWS(t *testing.T) {
	a, h := fakeaws.Start(t), newFixture(t)
	a.Principals["AKIAWEB"] = &fakeaws.Principal{Secret: "s", ARN: "arn:aws:iam::123456789012:user/teams/web", UserID: "AIDAWEB", Path: "/teams/", Tags: map[string]string{"service-name": "shop"}}
	config := map[string]any{"BoundIAMPrincipalARNs": []string{"arn:aws:iam::123456789012:user/web"}, "STSEndpoint": a.URL, "IAMEndpoint": a.URL, "ServerIDHeaderValue": "here"}
	h.method("plain", "aws-iam", config)
	h.rule("plain", `entity_id == "AIDAWEB" and account_id == "123456789012"`, "service", "${entity_name}")
	config["BoundIAMPrincipalARNs"], config["EnableIAMEntityDetails"], config["IAMEntityTags"] = []string{"arn:aws:iam::123456789012:user/teams/*"}, true, []string{"service-name", "none"}
	h.method("detailed", "aws-iam", config)
	h.rule("detailed", `entity_path == "/teams/" and entity_tags["service-name"] == "shop" and entity_tags.none == ""`, "service", "${entity_tags.service-name}${entity_tags.none}")
	h.rule("detailed", `entity_tags["service-name"] != "shop"`, "service", "other")

	s := awsiam.Signer{Keys: awsiam.Keys{ID: "AKIAWEB", Secret: "s"}, STSEndpoint: a.URL, ServerID: "here", Details: true}
	bearer, err := s.BearerToken(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for method, service := range map[string]string{"plain": "web", "detailed": "shop"} {
		token, err := h.Login(t.Context(), acl.DenyAll(), &Login{AuthMethod: method, BearerToken: bearer})
		if err != nil {
			t.Errorf("%s: %v", method, err)
		} else if len(token.ServiceIdentities) != 1 || token.ServiceIdentities[0].ServiceName != service {
			t.Errorf("%s: %+v", method, token)
		}
	}
	if _, err := h.Login(t.Context(), acl.DenyAll(), &Login{AuthMethod: "plain", BearerToken: "{}"}); err == nil {
		t.Error("an empty token was accepted")
	}
	for wantErr, rule := range map[string]BindingRule{
		"entity_path":  {AuthMethod: "plain", BindType: "service", BindName: "${entity_path}"},
		"entity_tags":  {AuthMethod: "detailed", BindType: "service", BindName: "${entity_tags.unlisted}"},
		"Selector is ": {AuthMethod: "plain", Selector: "value.name == x", BindType: "service", BindName: "x"},
	} {
		if _, err := h.SetBindingRule(t.Context(), h.root, &BindingRuleChange{rule}); err == nil || !strings.Contains(err.Error(), wantErr) {
			t.Errorf("%s: %v", wantErr, err)
		}
	}
	for wantErr, wrong := range map[string]map[string]any{
		"Invalid Auth Method: BoundIAMPrincipalARNs must": {},
		"unknown field": {"Nonsense": 1},
	} {
		if _, err := h.SetAuthMethod(t.Context(), h.root, methodChange("wrong", "aws-iam", wrong)); err == nil || !strings.Contains(err.Error(), wantErr) {
			t.Errorf("%s: %v", wantErr, err)
		}
	}
}

func TestLoginReportsBrokenProvider(t *testing.T) {
	a, h := fakeaws.Start(t), newFixture(t)
	a.Principals["AKIAWEB"] = &fakeaws.Principal{Secret: "s", ARN: "arn:aws:iam::123456789012:user/web", UserID: "AIDAWEB"}
	a.Override = func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	h.method("aws", "aws-iam", map[string]any{"BoundIAMPrincipalARNs": []string{"arn:aws:iam::123456789012:user/web"}, "STSEndpoint": a.URL})
	var reported []string
	h.ProviderFailed = func(method string, _ error) { reported = append(reported, method) }
	for secret, want := range map[string][]string{"s": {"aws"}, "wrong": nil} {
		signer := awsiam.Signer{Keys: awsiam.Keys{ID: "AKIAWEB", Secret: secret}, STSEndpoint: a.URL}
		bearer, err := signer.BearerToken(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		reported = nil
		if _, err := h.Login(t.Context(), acl.DenyAll(), &Login{AuthMethod: "aws", BearerToken: bearer}); err == nil || !slices.Equal(reported, want) {
			t.Errorf("secret %q: error %v, reported %v, want %v", secret, err, reported, want)
		}
	}
}

// A snapshot from Consul can hold principals that match nobody.
func TestUnusablePrincipalsOfAStoredMethodAreIgnored(t *testing.T) {
	const prefix = "arn:aws:iam::123456789012:"
	a, h := fakeaws.Start(t), newFixture(t)
	a.Principals["AKIAWEB"] = &fakeaws.Principal{Secret: "s", ARN: prefix + "user/web", UserID: "AIDAWEB"}
	a.Principals["AKIADB"] = &fakeaws.Principal{Secret: "s", ARN: prefix + "user/db", UserID: "AIDADB"}
	principals := []string{prefix + "user/web", prefix + "role/service-role/batch", prefix + "root", prefix + "user/*"}
	change := methodChange("aws", "aws-iam", map[string]any{"BoundIAMPrincipalARNs": principals, "STSEndpoint": a.URL})
	if _, err := h.SetAuthMethod(t.Context(), h.root, change); err == nil || !strings.Contains(err.Error(), "BoundIAMPrincipalARNs[1]") {
		t.Errorf("a write returns %v", err)
	}
	if _, err := apply[*AuthMethod](t.Context(), h.Service, &SetAuthMethod{change.Method}); err != nil {
		t.Fatal(err)
	}
	h.rule("aws", "", "service", "${entity_name}")
	for key, want := range map[string]bool{"AKIAWEB": true, "AKIADB": false} {
		signer := awsiam.Signer{Keys: awsiam.Keys{ID: key, Secret: "s"}, STSEndpoint: a.URL}
		bearer, err := signer.BearerToken(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := h.Login(t.Context(), acl.DenyAll(), &Login{AuthMethod: "aws", BearerToken: bearer}); (err == nil) != want {
			t.Errorf("%s: got error %v", key, err)
		}
	}
}
