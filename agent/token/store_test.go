package token

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/internal/atrest"
)

// A token set through the API overrides the configured one, with a warning, until it is cleared.
func TestConfiguredTokenBehindOneOfTheAPI(t *testing.T) {
	var text bytes.Buffer
	s := Store{atRest: &atrest.Ring{}, path: filepath.Join(t.TempDir(), "acl-tokens.json"), log: slog.New(slog.NewTextHandler(&text, nil))}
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
		t.Errorf("nothing is wrong, but the log has %s", &text)
	}
	s.Configure(&config.Tokens{Agent: "newer"})
	if s.Get(Agent) != "posted" || strings.Count(text.String(), "set-agent-token") != 1 || strings.Contains(text.String(), "newer") {
		t.Errorf("%q, and the log has %s", s.Get(Agent), &text)
	}
	set("")
	if got := s.Get(Agent); got != "" {
		t.Errorf("%q is in use, though it was taken back", got)
	}
	s.Configure(&config.Tokens{Agent: "newer"})
	if got := s.Get(Agent); got != "newer" {
		t.Errorf("%q is in use, though none is set over the API any more", got)
	}
}
