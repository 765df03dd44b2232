package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/test/kit/fakeaws"
)

func TestLoginWithAWS(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true node_name = "n1" acl { enabled = true default_policy = "deny" tokens { initial_management = "`+managementToken+`" agent = "`+managementToken+`" } }`)
	aws := fakeaws.Start(t)
	aws.Principals["AKIAWEB"] = &fakeaws.Principal{Secret: "s", ARN: "arn:aws:iam::123456789012:user/web", UserID: "AIDAWEB", Path: "/", Tags: map[string]string{"team": "blue"}}
	eventually(t, "the agent leads", func() bool {
		code, _, _ := a.lictor("acl", "policy", "list", "-token="+managementToken)
		return code == 0
	})
	dir := t.TempDir()
	config, sink := filepath.Join(dir, "config.json"), filepath.Join(dir, "token")
	if err := os.WriteFile(config, mustJSON(t, map[string]any{"BoundIAMPrincipalARNs": []string{"arn:aws:iam::123456789012:user/*"}, "EnableIAMEntityDetails": true,
		"IAMEntityTags": []string{"team"}, "ServerIDHeaderValue": "here", "STSEndpoint": aws.URL, "IAMEndpoint": aws.URL}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, line := range [][]string{
		{"acl", "auth-method", "create", "-name=aws", "-type=aws-iam", "-config=@" + config},
		{"acl", "binding-rule", "create", "-method=aws", "-bind-type=service", "-bind-name=${entity_name}-of-${entity_tags.team}"},
	} {
		if code, _, stderr := a.lictor(append(line, "-token="+managementToken)...); code != 0 {
			t.Fatal(stderr)
		}
	}
	for name, value := range map[string]string{"AWS_ACCESS_KEY_ID": "AKIAWEB", "AWS_SECRET_ACCESS_KEY": "s", "AWS_SESSION_TOKEN": "", "AWS_REGION": ""} {
		t.Setenv(name, value)
	}
	login := []string{"login", "-method=aws", "-token-sink-file=" + sink, "-aws-auto-bearer-token", "-aws-include-entity", "-aws-server-id-header-value=here", "-aws-sts-endpoint=" + aws.URL}
	if code, _, stderr := a.lictor(login...); code != 0 {
		t.Fatal(stderr)
	}
	secret, err := os.ReadFile(sink)
	if err != nil {
		t.Fatal(err)
	}
	if _, out, stderr := a.lictor("acl", "token", "read", "-self", "-token="+string(secret)); !strings.Contains(out, "web-of-blue") {
		t.Errorf("%s%s", out, stderr)
	}
	for want, more := range map[string][]string{
		"not signed for this server": {"-aws-server-id-header-value=there"},
		"-aws-include-entity":        {"-aws-include-entity=false"},
		"add -aws-auto-bearer-token": {"-aws-auto-bearer-token=false"},
		"remove -bearer-token-file":  {"-bearer-token-file=" + sink},
		"add -aws-secret-access-key": {"-aws-access-key-id=x"},
		"security token included":    {"-aws-access-key-id=x", "-aws-secret-access-key=y"},
		"add -aws-access-key-id\nIncomplete AWS credentials: add -aws-secret-access-key": {"-aws-session-token=x"},
		"remove -type=oidc":                   {"-type=oidc"},
		"add -aws-access-key-id":              {"-aws-secret-access-key=y"},
		"the STS endpoint must be a URL that": {"-aws-sts-endpoint=localhost"},
	} {
		if code, _, stderr := a.lictor(append(login, more...)...); code != 1 || !strings.Contains(stderr, want) {
			t.Errorf("%v: %d %s", more, code, stderr)
		}
	}
}
