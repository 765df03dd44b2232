package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func backups(dir string, more string) string {
	return fmt.Sprintf(`snapshot_agent { snapshot { interval = "1s" retain = 2 } local_storage { path = %q } %s }`, dir, more)
}

// The health check and metrics report backups. A missing directory makes the check critical, and a reload without snapshot_agent
// removes the service.
func TestAutomaticBackups(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "out")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	s := start(t, t.TempDir(), backups(dir, `aws_storage { }`))
	s.eventually("the check reports a backup", func() bool {
		got := s.get("/v1/health/service/consul-snapshot?passing")
		return strings.Contains(got, "The last good snapshot is consul-")
	})
	s.eventually("the metrics report a backup", func() bool {
		return strings.Contains(s.get("/v1/agent/metrics"), "consul.n1.snapshot_agent.age") || strings.Contains(s.get("/v1/agent/metrics"), "snapshot_agent.age")
	})
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	s.eventually("the check is critical", func() bool {
		return strings.Contains(s.get("/v1/health/state/critical"), "service:consul-snapshot")
	})
	s.eventually("the check reports the age before the failures", func() bool {
		return strings.Contains(s.get("/v1/health/state/critical"), "It is older than 3s. Consecutive failures: ")
	})
	s.configure()
	if err := s.Reload(); err != nil {
		t.Fatal(err)
	}
	s.eventually("the service is deregistered", func() bool { return s.get("/v1/health/service/consul-snapshot") == "[]" })
}

// A restart keeps the backup schedule and the service. The S3 secret key is never shown.
func TestBackupScheduleSurvivesRestart(t *testing.T) {
	data, dir := t.TempDir(), t.TempDir()
	hcl := strings.Replace(backups(dir, ""), "1s", "1h", 1)
	count := func() int {
		found, _ := filepath.Glob(filepath.Join(dir, "*.snap"))
		return len(found)
	}
	s := start(t, data, hcl)
	s.eventually("the check reports a backup", func() bool { return strings.Contains(s.get("/v1/health/state/passing"), "The last good snapshot") })
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	s = start(t, data, hcl)
	s.eventually("the service is registered", func() bool { return strings.Contains(s.get("/v1/health/state/passing"), "The last good snapshot") })
	if n := count(); n != 1 {
		t.Errorf("got %d snapshots, want 1", n)
	}
	const secret = "s3cr3t-of-the-bucket"
	s.configure(fmt.Sprintf(`snapshot_agent { snapshot { interval = "1s" } aws_storage { s3_bucket = "b" s3_endpoint = "http://127.0.0.1:1" access_key_id = "id" secret_access_key = %q } }`, secret))
	if err := s.Reload(); err != nil {
		t.Fatal(err)
	}
	s.eventually("the bucket is unreachable", func() bool { return strings.Contains(s.get("/v1/health/state/warning"), "Consecutive failures") })
	for _, where := range []string{s.log.String(), s.get("/v1/agent/self"), s.get("/v1/health/state/any")} {
		if strings.Contains(where, secret) {
			t.Errorf("the secret is leaked: %s", where)
		}
	}
}

// The check reports on the current destination after a restart or reload, even if backups were disabled in between.
func TestBackupCheckReportsCurrentDestination(t *testing.T) {
	data, first, second := t.TempDir(), t.TempDir(), t.TempDir()
	hourly := func(dir string) string { return strings.Replace(backups(dir, ""), "1s", "1h", 1) }
	gone := filepath.Join(first, "gone")
	s := start(t, data, hourly(first))
	awaitCheck := func(status, text string) {
		t.Helper()
		s.eventually(text, func() bool {
			got := s.get("/v1/health/state/" + status)
			return strings.Contains(got, "service:consul-snapshot") && strings.Contains(got, text)
		})
	}
	awaitCheck("passing", "bytes, in directory "+first+".")
	restart := func(hcl string) {
		t.Helper()
		if err := s.Stop(); err != nil {
			t.Fatal(err)
		}
		s = start(t, data, hcl)
	}
	restart(hourly(gone))
	awaitCheck("warning", "bytes, in directory "+first+". No snapshot exists yet in directory "+gone+", the current destination. Consecutive failures: 1, ")
	restart(hourly(gone))
	awaitCheck("warning", "Consecutive failures: 2, ")
	reload := func(hcl ...string) {
		t.Helper()
		s.configure(hcl...)
		if err := s.Reload(); err != nil {
			t.Fatal(err)
		}
	}
	reload(hourly(first))
	awaitCheck("passing", "bytes, in directory "+first+".")
	reload()
	s.eventually("the service is deregistered", func() bool { return s.get("/v1/health/service/consul-snapshot") == "[]" })
	reload(hourly(second))
	awaitCheck("passing", "bytes, in directory "+second+".")

	found, err := filepath.Glob(filepath.Join(second, "*.snap"))
	if err != nil || len(found) != 1 {
		t.Fatal(found, err)
	}
	if err := os.Remove(found[0]); err != nil {
		t.Fatal(err)
	}
	restart(hourly(second))
	s.eventually("the deleted snapshot is replaced", func() bool {
		found, _ := filepath.Glob(filepath.Join(second, "*.snap"))
		return len(found) == 1
	})
}
