package agent

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// The IAM policy that Consul documents allows put, list and delete, but not get.
func TestBackupThatMayNotBeReadIsReportedAsUnverified(t *testing.T) {
	var stored atomic.Value // the name of the last upload
	var uploads, deletions atomic.Int32
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPut:
			stored.Store(strings.TrimPrefix(r.URL.Path, "/backups/"))
			uploads.Add(1)
		case r.Method == http.MethodDelete:
			deletions.Add(1)
			w.WriteHeader(http.StatusNoContent)
		case r.URL.Query().Has("list-type"):
			fmt.Fprintf(w, "<ListBucketResult><Contents><Key>%s</Key></Contents></ListBucketResult>", stored.Load())
		default:
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<Error><Code>AccessDenied</Code></Error>")
		}
	}))
	defer bucket.Close()
	data := t.TempDir()
	hcl := fmt.Sprintf(`snapshot_agent { aws_storage { s3_endpoint = %q s3_region = "test" s3_bucket = "backups"
		access_key_id = "a" secret_access_key = "b" } }`, bucket.URL)
	for _, phase := range []string{"at first", "after a restart"} {
		s := start(t, data, hcl)
		s.eventually("the check reports the backup "+phase, func() bool {
			return strings.Contains(s.get("/v1/health/service/consul-snapshot?passing"), "It is unverified")
		})
		if log := s.log.String(); strings.Contains(log, "saved and verified") || (phase == "at first" && !strings.Contains(log, "unverified")) {
			t.Errorf("%s, the log is:\n%s", phase, log)
		}
		if err := s.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	if uploads.Load() != 1 || deletions.Load() != 0 {
		t.Errorf("%d uploads and %d deletions, want 1 and 0", uploads.Load(), deletions.Load())
	}
}
