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
	if services, _, err := ReadServices([]string{dir}); err != nil || len(services) != 0 {
		t.Errorf("a directory: services %v, error %v", services, err)
	}
}
