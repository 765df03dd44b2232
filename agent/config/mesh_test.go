package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestBootstrapEntryThatOnlyTheAPIRejectsWarns(t *testing.T) {
	entry := map[string]any{"Kind": "service-defaults", "Name": "web", "EnvoyExtensions": []any{map[string]any{"Name": "mine"}}}
	m := Mesh{ConfigEntries: ConfigEntries{Bootstrap: []map[string]any{entry}}}
	var r report
	m.check(&r, true)
	if len(r.problems) != 0 || len(r.warnings) != 1 || !strings.Contains(r.warnings[0], "not a built-in extension") {
		t.Errorf("problems %v, warnings %q", r.problems, r.warnings)
	}
	entry["Protocol"] = "smtp"
	m.check(&r, true)
	if len(r.problems) != 1 {
		t.Errorf("invalid protocol: problems %v", r.problems)
	}
}

func TestCAProviderWarnsOnlyIfItCannotStart(t *testing.T) {
	const vault = `ca_provider = "vault" ca_config { address = "https://vault.test" root_pki_path = "root" intermediate_pki_path = "dc1" `
	for connect, want := range map[string]string{
		vault + `token = "s3cret" }`: "",
		vault + `auth_method { type = "approle" params { role_id = "s3cret" secret_id_file_path = "/run/id" } } }`: "",
		vault + `auth_method { type = "aws" params { secret_key = "s3cret" } } }`:                                  `"aws" is not supported`,
		vault + `token = "s3cret" leaf_cert_ttl = "1s" }`:                                                          "leaf cert TTL",
		`ca_provider = "vault"`:                                "Address is required",
		`ca_provider = "aws-pca"`:                              "signs no certificates",
		`ca_config { root_cert = "x" private_key = "s3cret" }`: "signs no certificates",
	} {
		l, err := loadText(t, "a.hcl", `data_dir = "/x" token_dirs = "/run" connect { `+connect+` }`)
		if err != nil {
			t.Fatalf("%s: %v", connect, err)
		}
		warnings := strings.Join(l.Warnings, "\n")
		if len(l.NoEffect) > 0 || (want == "") != (warnings == "") || !strings.Contains(warnings, want) {
			t.Errorf("%s: warnings %q, want %q; keys without effect: %v", connect, warnings, want, l.NoEffect)
		}
		if shown := fmt.Sprint(warnings, l.Config.Sanitized()); strings.Contains(shown, "s3cret") {
			t.Errorf("%s: a credential is shown", connect)
		}
	}
}
