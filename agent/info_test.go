package agent

import "testing"

func TestDebugConfigIdentifiesTheAgent(t *testing.T) {
	s := start(t, t.TempDir())
	self := s.fields(s.get("/v1/agent/self"))
	for _, field := range []string{"NodeID", "Version", "Revision", "BuildDate"} {
		want := self["Config"].(map[string]any)[field]
		if got := self["DebugConfig"].(map[string]any)[field]; got != want {
			t.Errorf("%s is %#v, want %#v", field, got, want)
		}
	}
}
