package agent

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const withoutInitialBootstrap = `acl { enabled = true disable_initial_bootstrap = true } `

func TestInitialBootstrapCanBeDisabled(t *testing.T) {
	s := start(t, t.TempDir(), withoutInitialBootstrap)
	status, text := s.callAs("", "PUT", "/v1/acl/bootstrap", "")
	if status != http.StatusForbidden || !strings.Contains(text, "acl.disable_initial_bootstrap") {
		t.Fatalf("%d %s", status, text)
	}
}

func TestBootstrapResetWorksWithoutInitialBootstrap(t *testing.T) {
	s := startManaged(t, t.TempDir(), withoutInitialBootstrap)
	_, text := s.callAs("", "PUT", "/v1/acl/bootstrap", "")
	_, index, ok := strings.Cut(text, "ACL bootstrap no longer allowed (reset index: ")
	if !ok {
		t.Fatalf("a second bootstrap: %s", text)
	}
	if err := os.WriteFile(filepath.Join(s.Cfg.DataDir(), "acl-bootstrap-reset"), []byte(strings.TrimRight(index, ")\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	if status, text := s.callAs("", "PUT", "/v1/acl/bootstrap", ""); status != http.StatusOK {
		t.Fatalf("%d %s", status, text)
	}
}
