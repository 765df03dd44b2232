package agent

import (
	"strings"
	"testing"
)

// A request for an empty or unknown name fails with Consul's error text and changes nothing.
func TestUnknownNameErrors(t *testing.T) {
	s := start(t, t.TempDir())
	s.put("/v1/connect/intentions/exact?source=web&destination=db", `{"Action": "allow"}`)
	for _, c := range []struct {
		method, path string
		status       int
		want         string
	}{
		{"DELETE", "/v1/connect/intentions/", 500, "Cannot delete non-existent intention: ''"},
		{"DELETE", "/v1/connect/intentions/" + unknownID, 500, "Cannot delete non-existent intention: '" + unknownID + "'"},
		{"PUT", "/v1/connect/intentions/", 500, "Cannot modify non-existent intention: ''"},
		{"PUT", "/v1/connect/intentions/" + unknownID, 500, "Cannot modify non-existent intention: '" + unknownID + "'"},
		{"PUT", "/v1/agent/force-leave/", 500, "agent: No node found with name ''"},
		{"PUT", "/v1/agent/force-leave/n9", 500, "agent: No node found with name 'n9'"},
		{"PUT", "/v1/agent/join/", 400, "Missing address to join"},
	} {
		body := ""
		if c.method == "PUT" {
			body = `{"SourceName": "web", "DestinationName": "db", "Action": "deny"}`
		}
		if status, text := s.call(c.method, c.path, body); status != c.status || text != c.want {
			t.Errorf("%s %s: got %d %s", c.method, c.path, status, text)
		}
	}
	if status, text := s.call("GET", "/v1/connect/intentions/exact?source=web&destination=db", ""); status != 200 || !strings.Contains(text, `"Action":"allow"`) {
		t.Errorf("the intention was deleted or changed: %s", text)
	}
}
