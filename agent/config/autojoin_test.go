package config

import (
	"fmt"
	"testing"
)

func TestAutoJoinCredentialsAreRedacted(t *testing.T) {
	for _, row := range []struct{ query, redacted, output, wantOutput string }{
		{"10.0.0.1", "10.0.0.1", "failed", "failed"},
		{"provider=aws tag_key=role access_key_id=AKID secret_access_key=AKID/x+y", "provider=aws tag_key=role access_key_id=hidden secret_access_key=hidden",
			"role AKID AKID/x+y ?s=AKID%2Fx%2By", "role hidden hidden ?s=hidden"},
		{`provider=os "password" = "a \"b=" region=r`, `provider=os "password" = hidden region=r`, `a "b= or "a \"b="`, "hidden or hidden"},
		{`provider=linode api_token="no end`, "provider=linode api_token=hidden", `bad: "no end`, "bad: hidden"},
		{`provider=softlayer api_key=""`, "provider=softlayer api_key=hidden", "failed", "failed"},
	} {
		c := Default()
		c.Join.RetryJoin, c.Federate.RetryJoin = []string{row.query}, []string{row.query}
		for _, key := range []string{"RetryJoinLAN", "RetryJoinWAN"} {
			if got := fmt.Sprint(c.Sanitized()[key]); got != "["+row.redacted+"]" {
				t.Errorf("%s is %s, want [%s]", key, got, row.redacted)
			}
		}
		if got := RedactAutoJoinOutput(row.query, row.output); got != row.wantOutput {
			t.Errorf("%s: output is %q, want %q", row.query, got, row.wantOutput)
		}
	}
}
