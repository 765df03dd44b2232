package migrate

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/consulversion"
)

// wantOnlyWarning requires one warning that contains want, or no finding if want is empty.
func wantOnlyWarning(t *testing.T, r *checkReport, want string) {
	t.Helper()
	if len(r.Blockers) > 0 || len(r.Warnings) != min(len(want), 1) || !strings.Contains(fmt.Sprint(r.Warnings), want) {
		t.Errorf("got %+v, want only the warning %q", *r, want)
	}
}

func TestCheckWarnsOfVersionsThatWereNeverRun(t *testing.T) {
	for build, want := range map[string]string{
		"1.7.3:": "", "1.16.4:abcdef": "", "1.21.4:": "", "1.12.9:": "Consul 1.12.9, which was never run", "": "unknown",
		"2.1.1:": "Consul 2.1.1, which was never run", "2.2.0:": "after 2.1",
	} {
		k := clusterCheck{checkReport: &checkReport{}, members: map[string]apiclient.Member{"a": {Tags: map[string]string{"build": build}}}}
		k.checkVersions()
		wantOnlyWarning(t, k.checkReport, want)
	}
}

func TestCheckReportsEnvoyVersions(t *testing.T) {
	for supported, want := range map[string]string{
		"1.26.6 1.25.11 1.24.12 1.23.12": "1.23.12. Lictor serves", "1.25.1 1.22.5": "refuses Envoy before 1.23", "": "does not report", "1.34.1 1.31.8": "",
	} {
		r := &checkReport{}
		r.checkEnvoyVersions(strings.Fields(supported))
		wantOnlyWarning(t, r, want)
	}
}

func TestCheckWarnsOnlyOfSettingsThatNeedAction(t *testing.T) {
	const autoCert = `auto_encrypt { tls = true } ports { grpc = 8502 https = 8501 }`
	for _, c := range []struct{ version, config, want string }{
		{"1.16", `ui = true acl_master_token = "t" start_join = ["127.0.0.1"] acl_enforce_version_8 = true`, ""},
		{"1.16", `telemetry { circonus_api_app = "a" }`, "circonus_api_app"},
		{"1.13", `cert_file = "c" key_file = "k" ports { grpc = 8502 https = 8501 }`, "serves plaintext"},
		{"1.13", autoCert, "serves plaintext"},
		{"1.16", autoCert, ""},
	} {
		file := filepath.Join(t.TempDir(), "consul.hcl")
		if err := os.WriteFile(file, []byte(`node_name = "a" data_dir = "data" bind_addr = "127.0.0.1" `+c.config), 0o600); err != nil {
			t.Fatal(err)
		}
		k := clusterCheck{checkReport: &checkReport{}}
		k.config = k.checkConfig([]string{file}).Config
		k.checkAutoCertGRPC(consulversion.Of(c.version))
		wantOnlyWarning(t, k.checkReport, c.want)
	}
}
