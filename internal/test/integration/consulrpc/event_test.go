package consulrpc

import (
	"strings"
	"testing"
)

func TestEventFire(t *testing.T) {
	s, recorded := Start(t), Load(t, "event")[0]
	s.HTTP("PUT", "/v1/agent/service/register", `{"Name":"web"}`)
	s.Replay(recorded)
	Eventually(t, "the event arrives with the client's ID", func() bool {
		return strings.Contains(s.HTTP("GET", "/v1/event/list", ""), "844bf852-5e92-ea1b-d159-3c4b9064edce")
	})
	for field, want := range map[string]string{"Name": "does not match", "Payload": "failed to decode user event"} {
		args := recorded.Args().(Map)
		args[field] = "other"
		if _, err := s.Call("Internal.EventFire", args); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("invalid %s: %v", field, err)
		}
	}
	if _, err := Start(t, ACLs).Call("Internal.EventFire", recorded.Args()); err == nil || !strings.Contains(err.Error(), "Permission denied") {
		t.Errorf("without a token: %v", err)
	}
}
