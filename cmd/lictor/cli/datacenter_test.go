package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The token of an application or a node lacks agent:read, and must still reach its agent while the servers are down.
func TestOwnDatacenterIsKnownWithoutServers(t *testing.T) {
	for token, responses := range map[string]map[string]string{
		"service":                    {"/v1/agent/services": `{"web": {"Datacenter": "dc1"}}`, "/v1/agent/members": `[]`},
		"node":                       {"/v1/agent/services": `{}`, "/v1/agent/members": `[{"Tags": {"dc": "dc1"}}]`},
		"service on an older Consul": {"/v1/agent/services": `{"web": {}}`, "/v1/agent/members": `[{"Tags": {"dc": "dc1"}}]`},
	} {
		t.Run(token, func(t *testing.T) {
			agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if body, ok := responses[r.URL.Path]; ok {
					_, _ = io.WriteString(w, body)
					return
				}
				if r.URL.Path != "/v1/agent/self" {
					t.Errorf("%s would wait for a server", r.URL.Path)
				}
				http.Error(w, "Permission denied", http.StatusForbidden)
			}))
			defer agent.Close()
			cn := &Connection{Console: &Console{Getenv: func(string) string { return "" }}, addr: agent.URL, Datacenter: "dc1"}
			if err := cn.RequireOwnDatacenter(t.Context()); err != nil {
				t.Errorf("own datacenter: %v", err)
			}
			cn.Datacenter = "dc2"
			if err := cn.RequireOwnDatacenter(t.Context()); err == nil || !strings.Contains(err.Error(), `is in datacenter "dc1"`) {
				t.Errorf("another datacenter: %v", err)
			}
		})
	}
}
