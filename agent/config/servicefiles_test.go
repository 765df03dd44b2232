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

func TestSeveralChecksUnderCheck(t *testing.T) {
	expand := strings.NewReplacer("$1", `{ name = "a" ttl = "1s" }`, "$2", `{ name = "b" ttl = "2s" }`).Replace
	for text, want := range map[string]int{
		`service { name = "web" check $1 check $2 }`:                                 1,
		`service { name = "web" check = [$1, $2] }`:                                  1,
		`service { name = "web" connect { sidecar_service { check $1 check $2 } } }`: 1,
		`{"service": {"name": "web", "check": [{"ttl": "1s"}, {"ttl": "2s"}]}}`:      1,
		`{"service": {"name": "w", "check": {"ttl": "1s"}, "Check": {"ttl": "2s"}}}`: 1,
		`service { name = "web" check = [$1] }`:                                      0,
		`service { name = "web" check {} check $1 check {} }`:                        0,
		`service { name = "web" check $1 checks $2 }`:                                0,
		`service { name = "web" checks $1 checks $2 }`:                               0,
		`service { name = "web" check $1 } service { name = "db" check $2 }`:         0,
		`check $1 check $2`: 0,
	} {
		paths := []string{write(t, map[string]string{"a.hcl": expand(text)})}
		_, register, err := ReadServices(paths)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		for _, warnings := range [][]string{register, mustLoad(t, Options{Paths: paths, DataDir: t.TempDir()}).Warnings} {
			got := strings.Join(warnings, "\n")
			if strings.Count(got, "use checks") != want || strings.Count(got, "a.hcl:1: services[0].") != want {
				t.Errorf("%s: warnings %q, want %d", text, warnings, want)
			}
		}
	}
}
