package agent

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/internal/atrest"
)

// A token that was set over the API wins over the configured one until it is taken back, and that is said.
func TestConfiguredTokenBehindOneOfTheAPI(t *testing.T) {
	var text bytes.Buffer
	s := ownTokens{atRest: &atrest.Ring{}, keep: filepath.Join(t.TempDir(), "acl-tokens.json"), log: slog.New(slog.NewTextHandler(&text, nil))}
	set := func(value string) {
		t.Helper()
		if err := s.set(tokenAgent, value); err != nil {
			t.Fatal(err)
		}
	}
	s.configure(&config.Tokens{Agent: "configured"})
	set("posted")
	s.configure(&config.Tokens{Agent: "posted"})
	if text.Len() > 0 {
		t.Errorf("nothing is wrong, but the log has %s", &text)
	}
	s.configure(&config.Tokens{Agent: "newer"})
	if s.get(tokenAgent) != "posted" || strings.Count(text.String(), "set-agent-token") != 1 || strings.Contains(text.String(), "newer") {
		t.Errorf("%q, and the log has %s", s.get(tokenAgent), &text)
	}
	set("")
	if got := s.get(tokenAgent); got != "" {
		t.Errorf("%q is in use, though it was taken back", got)
	}
	s.configure(&config.Tokens{Agent: "newer"})
	if got := s.get(tokenAgent); got != "newer" {
		t.Errorf("%q is in use, though none is set over the API any more", got)
	}
}
