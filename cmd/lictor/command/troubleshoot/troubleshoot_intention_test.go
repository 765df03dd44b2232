package troubleshoot

import (
	"strings"
	"testing"
)

func TestServiceAndProxyAgreeOnIntentions(t *testing.T) {
	const allowed, denied = `{"Allowed":true}`, `{"Allowed":false}`
	from := func(intentions string) string { return `{"web":[` + intentions + `]}` }
	to := func(destination, fields string) string {
		return `{"SourceName":"web","DestinationName":"` + destination + `",` + fields + `}`
	}
	cluster := `{"cluster":{"name":"db","transport_socket":{"typed_config":{"common_tls_context":{"validation_context":` +
		`{"match_typed_subject_alt_names":[{"matcher":{"exact":"spiffe://x.consul/ns/default/dc/dc1/svc/db"}}]}}}}}}`
	for name, c := range map[string]struct {
		check, match, want string
		finding            bool // of troubleshoot proxy
	}{
		"required JWT":      {allowed, from(to("db", `"Action":"allow","JWT":{}`)), "web => db depends on the request, which needs a valid JWT", false},
		"deny with a JWT":   {denied, from(to("db", `"Action":"deny","JWT":{}`)), "web => db denies the calls", true},
		"permissions":       {denied, from(to("db", `"Permissions":[{}]`)), "web => db depends on the request", false},
		"other letter case": {denied, from(to("DB", `"Permissions":[{}]`)), "web => DB depends on the request", false},
		"wildcard":          {denied, from(to("api", `"Action":"allow"`) + "," + to("*", `"Action":"deny"`)), "web => * denies the calls", true},
		"source in a peer":  {denied, from(to("db", `"SourcePeer":"east","Permissions":[{}]`)), "no intention allows web to call db", true},
		"hidden intentions": {denied, forbiddenResponse, "the token needs intention:read on web", false},
		"hidden decision":   {forbiddenResponse, from(""), "intentions were not checked", false},
	} {
		responses := map[string]string{
			"connect/intentions/check": c.check, "connect/intentions/match": c.match,
			"health/connect/web": sidecarResponse(`"Upstreams":[{"DestinationName":"db"}]`),
			"/config_dump":       mockEnvoyDump(mockEnvoyListener("db", `{"cluster":"db"}`), cluster),
		}
		if out, _ := diagnoseMesh(t, responses, peerTarget{}); !strings.Contains(out, c.want) {
			t.Errorf("%s: want %q from troubleshoot service, got:\n%s", name, c.want, out)
		}
		out, err := runWithMockEnvoy(t, NewProxy, responses, "-upstream-envoy-id=db")
		if err != nil || !strings.Contains(out, c.want) || strings.Contains(out, "FOUND  intentions deny") != c.finding || strings.Contains(out, "intentions allow") {
			t.Errorf("%s: want %q from troubleshoot proxy, and finding %t, got %v and:\n%s", name, c.want, c.finding, err, out)
		}
	}
}

func TestDefaultDenyWithoutACLsIsNamed(t *testing.T) {
	cluster := `{"cluster":{"name":"db","transport_socket":{"typed_config":{"common_tls_context":{"validation_context":` +
		`{"match_typed_subject_alt_names":[{"matcher":{"exact":"spiffe://x.consul/ns/default/dc/dc1/svc/db"}}]}}}}}}`
	for settings, named := range map[string]bool{
		`"ACLDefaultPolicy":"deny"`: true, `"ACLDefaultPolicy":"allow"`: false, `"ACLDefaultPolicy":"deny","DefaultIntentionPolicy":"allow"`: false,
	} {
		out, err := runWithMockEnvoy(t, NewProxy, map[string]string{
			"connect/intentions/check": `{"Allowed":true}`, "connect/intentions/match": `{"web":[]}`, "agent/self": `{"DebugConfig":{` + settings + `}}`,
			"/config_dump": mockEnvoyDump(mockEnvoyListener("db", `{"cluster":"db"}`), cluster),
		}, "-upstream-envoy-id=db")
		if err != nil || strings.Contains(out, "acl.default_policy") != named {
			t.Errorf("%s: got %v and:\n%s", settings, err, out)
		}
	}
}

func TestUncheckedIntentionIsNoMissingRoute(t *testing.T) {
	responses := map[string]string{"health/connect/web": sidecarResponse(`"Mode":"transparent"`), "connect/intentions/check": forbiddenResponse}
	out, _ := diagnoseMesh(t, responses, peerTarget{service: "db"})
	if strings.Contains(out, "has no route") || !strings.Contains(out, "intentions were not checked") {
		t.Errorf("got:\n%s", out)
	}
}
