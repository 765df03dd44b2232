package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestServiceFileWithOtherExtension(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "cart.conf")
	if err := os.WriteFile(path, []byte(`{"service": {"name": "cart"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, register := ReadServices([]string{path})
	_, _, deregister := ReadServiceIDs([]string{path})
	for _, err := range []error{register, deregister} {
		if err == nil || !strings.Contains(err.Error(), "must end in .hcl or .json") {
			t.Errorf("a named file: %v", err)
		}
	}
	if found, warnings, err := ReadServices([]string{dir}); err != nil || len(found.Services) != 0 || len(warnings) != 1 {
		t.Errorf("a directory: definitions %v, warnings %q, error %v", found, warnings, err)
	}
}

func TestTopLevelChecksOfServiceFiles(t *testing.T) {
	const web, db = `service { name = "web" token = "secret" } `, `service { name = "db" } `
	for _, row := range []struct {
		files         map[string]string
		want, warning string
	}{
		{map[string]string{"a.hcl": web + `check { name = "up" ttl = "1s" }`, "b.hcl": db}, "up up web secret", ""},
		{map[string]string{"a.hcl": web + db + `check { id = "up" service_id = "db" ttl = "1s" }`}, "up up db ", ""},
		{map[string]string{"a.hcl": `check { name = "up" service_id = "other" }`}, "up up other ", ""},
		{map[string]string{"a.hcl": web + `check {}`}, "", ""},
		{map[string]string{"a.hcl": web + db + `check { name = "up" ttl = "1s" }`}, "", "set its service_id"},
		{map[string]string{"a.hcl": web, "b.hcl": `check { name = "up" ttl = "1s" }`}, "", "set its service_id"},
	} {
		found, warnings, err := ReadServices([]string{write(t, row.files)})
		if err != nil {
			t.Fatalf("%v: %v", row.files, err)
		}
		got := ""
		for _, c := range found.Checks {
			got += strings.Join([]string{c.Identity(), c.Name, c.ServiceID, c.Token}, " ")
		}
		warned := strings.Join(warnings, "\n")
		if got != row.want || !strings.Contains(warned, row.warning) || (warned == "") != (row.warning == "") {
			t.Errorf("%v: got checks %q and warnings %q, want %q and %q", row.files, got, warned, row.want, row.warning)
		}
	}
}

func TestSkippedFilesOfDirectoryAreNamed(t *testing.T) {
	for name, want := range map[string]int{
		"mail.conf": 1, "mail.json.txt": 1, "mail.JSON": 1, "mail.hcl.disabled": 1, "mail": 1,
		"ca.pem": 0, "agent.key": 0, "consul.env": 0, "mail.hcl~": 0, ".mail.hcl.swp": 0, "mail.hcl.bak": 0,
	} {
		dir := write(t, map[string]string{name: `service { name = "mail" }`})
		l := mustLoad(t, Options{Dev: true, Paths: []string{dir}})
		if got := strings.Count(strings.Join(l.Warnings, "\n"), "skipping file "+filepath.Join(dir, name)); got != want || len(l.Config.Checks.Services) > 0 {
			t.Errorf("%s: got warnings %q and services %v, want %d warnings", name, l.Warnings, l.Config.Checks.Services, want)
		}
	}
}

func TestServerRefusesBackupsThatItCannotTake(t *testing.T) {
	for _, key := range []string{"azure_blob_storage", "google_storage"} {
		const directory = `server = true snapshot_agent { local_storage { path = "/b" } }`
		for rest, refused := range map[string]bool{`server = true`: true, `server = false`: false, directory: false} {
			_, err := loadText(t, "a.hcl", `data_dir = "/x" snapshot_agent { `+key+` { bucket = "b" } } `+rest)
			if (err != nil) != refused || (refused && !strings.Contains(err.Error(), key)) {
				t.Errorf("%s with %s: got %v", key, rest, err)
			}
		}
	}
}
