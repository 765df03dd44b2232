package config

import (
	"strings"
	"testing"
)

func TestBootstrapEntryThatOnlyTheAPIRejectsWarns(t *testing.T) {
	entry := map[string]any{"Kind": "service-defaults", "Name": "web", "EnvoyExtensions": []any{map[string]any{"Name": "mine"}}}
	m := Mesh{ConfigEntries: ConfigEntries{Bootstrap: []map[string]any{entry}}}
	var r report
	m.check(&r)
	if len(r.problems) != 0 || len(r.warnings) != 1 || !strings.Contains(r.warnings[0], "not a built-in extension") {
		t.Errorf("problems %v, warnings %q", r.problems, r.warnings)
	}
	entry["Protocol"] = "smtp"
	m.check(&r)
	if len(r.problems) != 1 {
		t.Errorf("invalid protocol: problems %v", r.problems)
	}
}
