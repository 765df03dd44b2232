package agent

import (
	"os"
	"path/filepath"
	"testing"

	"lictor/agent/config"
)

// The environment wins over the configuration, and a token in that over a file.
func TestIntroToken(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("of-file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct{ variable, set, file, want string }{
		{"", "", file, "of-file"}, {"", "of-key", file, "of-key"}, {"of-variable", "of-key", file, "of-variable"}, {"of-variable", "", "", "of-variable"},
	} {
		t.Setenv("CONSUL_INTRO_TOKEN", row.variable)
		text := `data_dir = "/x" bind_addr = "127.0.0.1" auto_config { enabled = true server_addresses = ["a"] intro_token = "` + row.set + `" intro_token_file = "` + row.file + `" }`
		l, err := config.Load(config.Options{Fragments: []string{text}})
		if err != nil {
			t.Errorf("%v: %v", row, err)
			continue
		}
		if got, err := (&Agent{cfg: l.Config}).introToken(); err != nil || got != row.want {
			t.Errorf("%v: got %q, %v", row, got, err)
		}
	}
}
