package main

import (
	"strings"
	"testing"
)

func TestQuotaSetCatchesMistakes(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true acl { enabled = true tokens { initial_management = "root" } }`)
	const id = "6a1253d2-1785-24fd-91c2-f8e78c745511"
	for _, step := range []struct {
		command, args string
		code          int
		want          string
		warns         bool
	}{
		{"kv put", "other/a 1", 0, "Success", false},
		{"kv put", "other/b 1", 0, "Success", false},
		{"quota set", "-max-keys=2 team", 1, "MaxKeys is already reached (2 of 2)", false},
		{"quota set", "-max-instances=1 team", 1, "without -service-prefix it applies to all services", false},
		{"quota list", "", 0, "No quotas", false},
		{"quota set", "-max-keys=1 -mode=report measured", 0, "keys * in report mode", true},
		{"quota set", "-max-keys=3 team", 0, "without -key-prefix, quota team applies to all keys", true},
		{"quota set", "-max-keys=1 team", 0, "keys * in enforce mode", false},
		{"quota set", "-max-keys=0 -max-instances=1 team", 1, "MaxInstances is already reached", false},
		{"kv put", "other/c 1", 1, `quota "team" exceeded`, false},
		{"quota set", "-key-prefix= -max-keys=1 all", 0, "keys * in enforce mode", false},
		{"quota set", "-key-prefix=a/* -max-keys=1 star", 1, "not a pattern", false},
		{"quota set", "-service-prefix=a* -max-instances=1 star", 1, "not a pattern", false},
		{"quota set", "-key-prefix=a/ -max-bytes=1,5GiB size", 1, "expected a decimal point", false},
		{"quota set", "-key-prefix=a/ -max-bytes=0.5 size", 1, "expected a size", false},
		{"quota set", "-key-prefix=a/ -max-bytes=1,048,576 size", 0, "set for keys a/*", false},
		{"quota set", "-accessor-id=" + id + " -max-read-rate=9 token", 0, "no token in this datacenter has the accessor ID", true},
		{"acl token create", "-accessor=" + id + " -policy-name=global-management", 0, id, false},
		{"quota set", "-accessor-id=" + strings.ToUpper(id) + " token", 0, "set for token", false},
		{"quota set", "-accessor-id=* -max-read-rate=999 default", 0, "a default limits every token", true},
	} {
		code, out, stderr := a.lictor(strings.Fields(step.command + " -token=root " + step.args)...)
		if code != step.code || !strings.Contains(out+stderr, step.want) || strings.Contains(stderr, "Warning") != step.warns {
			t.Errorf("%+v: exit code %d:\n%s%s", step, code, out, stderr)
		}
	}
}

func TestTroubleshootWorksAboveTheQuota(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true cluster_registration { enabled = true }`)
	a.expect(0, "", "quota set -accessor-id=* -max-read-rate=0.0001 default")
	a.lictor("kv", "get", "a")
	a.expect(0, "is the leader", "troubleshoot leader")
	a.expect(0, "is passing", "troubleshoot check serfHealth")
	a.expect(1, "Did you mean: consul?", "troubleshoot service consol")
}
