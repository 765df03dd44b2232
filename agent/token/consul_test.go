package token

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"lictor/agent/config"
	"lictor/internal/foundation/atrest"
)

func TestLegacyRecoveryToken(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "acl-tokens.json")
	if err := os.WriteFile(path, []byte(`{"agent_master":"old"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	var c config.Config
	c.ACL.Persistence = true
	s, err := Open(&c, dir, new(atrest.Keyring), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Get(Recovery); got != "old" {
		t.Errorf("recovery token = %q, want old", got)
	}
	for _, value := range []string{"new", ""} {
		if err := s.Set(Recovery, value); err != nil {
			t.Fatal(err)
		}
		want := `{"agent_master":"` + value + `","agent_recovery":"` + value + `"}`
		if got, err := os.ReadFile(path); string(got) != want {
			t.Errorf("file = %s, %v; want %s", got, err, want)
		}
	}
}
