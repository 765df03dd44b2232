package main

import (
	"os"
	"strings"
	"testing"
)

func TestEveryCommandHonorsItsModifyIndex(t *testing.T) {
	arguments := map[string]string{
		"kv put":        "app/color green",
		"kv delete":     "app/color",
		"kv rollback":   "app/color",
		"config write":  "entry.hcl",
		"config delete": "-kind=service-defaults -name=web",
	}
	setup := []string{"kv history-config enable app/", "kv put app/color red", "kv put app/color blue", "config write defaults.hcl"}
	a := newTargetAgent(t)
	if err := os.WriteFile("defaults.hcl", []byte(`Kind = "service-defaults" Name = "web" Protocol = "http"`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, row := range commands() {
		if row.New == nil || row.Flags().Lookup("modify-index") == nil {
			continue
		}
		if arguments[row.Name] == "" {
			t.Errorf("%s: add its arguments to this test", row.Name)
			continue
		}
		for _, line := range setup {
			a.succeed(line)
		}
		if code, out := a.run(row.Name + " -modify-index=1 " + arguments[row.Name]); code == 0 {
			t.Errorf("%s succeeds with an outdated index: %s", row.Name, out)
		}
		a.succeed(row.Name + " " + arguments[row.Name])
	}

	const warning = "-session is ignored"
	if out := a.succeed("kv put -session=00000000-0000-0000-0000-000000000001 app/color red"); !strings.Contains(out, warning) {
		t.Errorf("kv put -session: want %q, got %s", warning, out)
	}
}

// succeed runs a command that must succeed, and returns both outputs.
func (a *targetAgent) succeed(line string) string {
	a.t.Helper()
	code, out := a.run(line)
	if code != 0 {
		a.t.Fatalf("%s: exit %d: %s", line, code, out)
	}
	return out
}
