package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestMigrateCheckConsul116(t *testing.T) {
	for name, warning := range map[string]string{
		"../../agent/testdata/consul-1.16.4.snap":    `ACL policy "dup" .*"operator" was already set`,
		"testdata/consul-1.16-nameless-service.snap": `node "outside": dropped a service without a name`,
	} {
		address := fakeConsulAPI(t, name, map[string]any{
			"agent/self": `{"xDS":{"SupportedProxies":{"envoy":["1.26.6","1.25.11","1.24.12","1.23.12"]}}}`,
		})
		_, out, _ := invoke("migrate", "check", "-http-addr="+address)
		if !regexp.MustCompile("WARNING .*"+warning).MatchString(out) || !strings.Contains(out, "Envoy 1.26.6") || strings.Contains(out, "FederationState") {
			t.Errorf("%s:\n%s", name, out)
		}
	}
}
