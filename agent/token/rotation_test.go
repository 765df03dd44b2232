package token

import (
	"log/slog"
	"testing"

	"lictor/agent/config"
	"lictor/internal/foundation/atrest"
)

func TestRotationInConfigurationAfterAPI(t *testing.T) {
	for persistence, want := range map[bool]string{false: "rotated", true: "api"} {
		var c config.Config
		c.ACL.Persistence, c.ACL.Tokens.ConfigFile = persistence, "first"
		s, err := Open(&c, t.TempDir(), new(atrest.Keyring), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Set(ConfigFile, "api"); err != nil {
			t.Fatal(err)
		}
		s.Configure(&c.ACL.Tokens)
		if got := s.Get(ConfigFile); got != "api" {
			t.Errorf("persistence %t: after an unchanged reload the token is %q", persistence, got)
		}
		c.ACL.Tokens.ConfigFile = "rotated"
		s.Configure(&c.ACL.Tokens)
		if got := s.Get(ConfigFile); got != want {
			t.Errorf("persistence %t: after a rotation the token is %q, want %q", persistence, got, want)
		}
	}
}
