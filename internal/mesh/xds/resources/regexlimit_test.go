package resources

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestRegexLimitsMakeUpForTemplate(t *testing.T) {
	const access = `{"Intentions":[{"SourceName":"api","DestinationName":"web","Action":"allow"},{"SourceName":"ui","DestinationName":"web","Permissions":[
		{"Action":"deny","HTTP":{"PathPrefix":"/admin"}},{"Action":"allow","HTTP":{"Header":[{"Name":"a","Exact":"b"}]}}]}]}`
	for template, needsLimits := range map[string]bool{
		``: false,
		`{"re2.max_program_size.error_level": 1048576}`: false,
		`{"re2.max_program_size.error_level": 200}`:     true,
		`{}`: true,
	} {
		for _, protocol := range []string{"tcp", "http"} {
			snap := sidecarSnapshot(t, fmt.Sprintf(`{"Config":{"protocol":%q,"envoy_bootstrap_json_tpl":%q}}`, protocol, template))
			if err := json.Unmarshal([]byte(access), &snap.Config); err != nil {
				t.Fatal(err)
			}
			for _, envoy := range []Series{Oldest, sinceGuards} {
				text := renderSet(t, generateFor(t, snap, envoy))
				expressions, limits := strings.Count(text, "{regex:")+strings.Count(text, ",regex:"), strings.Count(text, "max_program_size:1048576")
				if expressions == 0 || (needsLimits && limits != expressions) || (!needsLimits && limits > 0) {
					t.Errorf("template %q, Envoy %s: %d of %d expressions have a limit:\n%s", template, envoy, limits, expressions, text)
				}
			}
		}
	}
}
