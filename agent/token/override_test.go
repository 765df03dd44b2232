package token

import (
	"log/slog"
	"testing"

	"lictor/agent/config"
)

func TestRestoreYieldsToChangedConfiguration(t *testing.T) {
	open := func(configured string) *Store {
		s := &Store{log: slog.New(slog.DiscardHandler)}
		s.Configure(&config.Tokens{Agent: configured})
		return s
	}
	previous := open("old")
	if err := previous.Set(Agent, "api"); err != nil {
		t.Fatal(err)
	}
	for configured, want := range map[string]string{"old": "api", "": "api", "rotated": "rotated"} {
		s := open(configured)
		if err := s.Restore(previous.Unpersisted()); err != nil || s.Get(Agent) != want {
			t.Errorf("configured %q: got %q, %v; want %q", configured, s.Get(Agent), err, want)
		}
	}
}
