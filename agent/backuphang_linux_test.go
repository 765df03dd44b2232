package agent

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"lictor/internal/test/kit/tier"
)

func bucketBackups(endpoint, caFile string) string {
	return fmt.Sprintf(`snapshot_agent { snapshot { interval = "1s" } aws_storage { s3_bucket = "bucket" s3_region = "r" s3_endpoint = %q s3_ca_file = %q
		access_key_id = "id" secret_access_key = "secret" } }`, endpoint, caFile)
}

// hangBackup configures a destination whose CA file is a FIFO, and waits until a backup reads it. No context ends that read, as on a
// hung mount. It returns the configuration, and a function that ends the read and removes the file.
func (s *testAgent) hangBackup() (hcl string, release func()) {
	s.t.Helper()
	fifo := filepath.Join(s.t.TempDir(), "ca.pem")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		s.t.Fatal(err)
	}
	hcl = bucketBackups("https://127.0.0.1:1", fifo)
	s.mustReload(hcl)
	var writer *os.File
	s.eventually("a backup opens the CA file", func() bool {
		writer, _ = os.OpenFile(fifo, os.O_WRONLY|syscall.O_NONBLOCK, 0) // fails without a reader
		return writer != nil
	})
	release = func() { os.Remove(fifo); writer.Close() }
	s.t.Cleanup(release)
	return hcl, release
}

func (s *testAgent) awaitBackupCheck(text string) {
	s.t.Helper()
	s.eventually("the backup check says "+text, func() bool { return strings.Contains(s.get("/v1/health/checks/consul-snapshot"), text) })
}

// A hung backup delays no other destination. Its own destination gets no second attempt until the first has returned.
func TestHungBackupIsAbandonedAtReload(t *testing.T) {
	tier.Slow(t)
	s, dir := start(t, t.TempDir()), t.TempDir()
	hung, release := s.hangBackup()
	s.mustReload(backups(dir, ""))
	s.awaitBackupCheck("bytes, in directory " + dir)
	if !strings.Contains(s.log.String(), "abandoned a canceled backup") {
		t.Error("the log does not mention the abandoned backup")
	}
	s.mustReload(hung)
	s.awaitBackupCheck("has not responded to earlier attempts")
	release()
	s.awaitBackupCheck("s3_ca_file: open ") // the error of a new attempt
}

func TestHungBackupIsAbandonedAtStop(t *testing.T) {
	tier.Slow(t)
	s := start(t, t.TempDir())
	s.hangBackup()
	stopped := make(chan error, 1)
	go func() { stopped <- s.Stop() }()
	s.eventually("the agent stops", func() bool { return len(stopped) > 0 })
	if err := <-stopped; err != nil || !strings.Contains(s.log.String(), "abandoned a canceled backup") {
		t.Errorf("the stop returned %v, or the log does not mention the abandoned backup", err)
	}
}

func TestNewDestinationCancelsBucketRequest(t *testing.T) {
	tier.Slow(t)
	received, canceled := make(chan struct{}, 10), make(chan struct{}, 10)
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		received <- struct{}{}
		<-r.Context().Done()
		canceled <- struct{}{}
	}))
	t.Cleanup(silent.Close)
	s, dir := start(t, t.TempDir(), bucketBackups(silent.URL, "")), t.TempDir()
	s.eventually("the bucket gets a request", func() bool { return len(received) > 0 })
	s.mustReload(backups(dir, ""))
	s.eventually("the request is canceled", func() bool { return len(canceled) > 0 })
	s.awaitBackupCheck("bytes, in directory " + dir)
}
