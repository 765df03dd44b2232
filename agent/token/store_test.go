package token

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/internal/foundation/atrest"
)

// A token set through the API overrides the configured one, with a warning, until it is cleared.
func TestAPITokenOverridesConfiguredToken(t *testing.T) {
	var text bytes.Buffer
	s := Store{atRest: &atrest.Keyring{}, path: filepath.Join(t.TempDir(), "acl-tokens.json"), log: slog.New(slog.NewTextHandler(&text, nil))}
	set := func(value string) {
		t.Helper()
		if err := s.Set(Agent, value); err != nil {
			t.Fatal(err)
		}
	}
	s.Configure(&config.Tokens{Agent: "configured"})
	set("posted")
	s.Configure(&config.Tokens{Agent: "posted"})
	if text.Len() > 0 {
		t.Errorf("unexpected log output: %s", &text)
	}
	s.Configure(&config.Tokens{Agent: "newer"})
	if s.Get(Agent) != "posted" || strings.Count(text.String(), "set-agent-token") != 1 || strings.Contains(text.String(), "newer") {
		t.Errorf("%q, and the log has %s", s.Get(Agent), &text)
	}
	set("")
	if got := s.Get(Agent); got != "" {
		t.Errorf("%q is in use after it was cleared", got)
	}
	s.Configure(&config.Tokens{Agent: "newer"})
	if got := s.Get(Agent); got != "newer" {
		t.Errorf("%q is in use, want the configured token", got)
	}
}

func TestCorruptFileIsIgnored(t *testing.T) {
	for _, content := range []string{strings.Repeat("\x00", 64), `{"agent":"half`, `{"agent":"x","default":1}`} {
		dir, c := t.TempDir(), config.Default()
		c.ACL.Persistence, c.ACL.Tokens.Agent = true, "configured"
		if err := os.WriteFile(filepath.Join(dir, "acl-tokens.json"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		var text bytes.Buffer
		for _, want := range []string{"configured", "posted"} {
			s, err := Open(c, dir, &atrest.Keyring{}, slog.New(slog.NewTextHandler(&text, nil)))
			if err != nil {
				t.Fatalf("%q: %v", content, err)
			}
			if got := s.Get(Agent); got != want || strings.Count(text.String(), "corrupt token file") != 1 {
				t.Errorf("%q: token %q, want %q; log: %s", content, got, want, &text)
			}
			if err := s.Set(Agent, "posted"); err != nil {
				t.Fatal(err)
			}
		}
	}
}
