package controller

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestLeaderAdvertisesPodOrNodeAddress(t *testing.T) {
	for leader, want := range map[string]bool{"127.0.0.1:8300": true, "192.0.2.1:8300": true, "192.0.2.2:8300": false, "": false} {
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			responses := map[string]any{"/v1/status/leader": leader, "/v1/status/peers": []string{leader}}
			if err := json.NewEncoder(w).Encode(responses[r.URL.Path]); err != nil {
				t.Error(err)
			}
		}))
		t.Cleanup(agent.Close)
		c, api := newTestController()
		c.Port, c.transport = agent.Listener.Addr().(*net.TCPAddr).Port, &http.Transport{}
		api.objects["pods/lictor-0"] = []byte(`{"status": {"podIP": "127.0.0.1", "hostIP": "192.0.2.1"}}`)
		s, err := c.observePod(t.Context(), "lictor-0", "")
		if err != nil || s.problem != nil || s.leader != want {
			t.Errorf("with the leader at %q: got leader=%t, want %t (errors: %v, %v)", leader, s.leader, want, err, s.problem)
		}
	}
}
