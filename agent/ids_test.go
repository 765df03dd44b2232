package agent

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestEveryRegisteredIDCanBeRemoved(t *testing.T) {
	encodings := []func(string) string{
		func(id string) string { return (&url.URL{Path: id}).EscapedPath() }, // as in Consul's Go client
		func(id string) string { return strings.ReplaceAll(url.PathEscape(id), ".", "%2E") },
	}
	for _, cluster := range []bool{false, true} {
		t.Run(fmt.Sprint("cluster registration ", cluster), func(t *testing.T) {
			s := start(t, t.TempDir(), fmt.Sprintf("cluster_registration { enabled = %t }", cluster))
			s.put("/v1/agent/service/register", `{"Name": "web", "Address": "127.0.0.2"}`)
			for _, id := range []string{"https://shop/cart", "/web", "a/../web", "..", "/", "web\r", "web\u00a0"} {
				quoted, _ := json.Marshal(id)
				service := fmt.Sprintf(`{"Name": "odd", "ID": %s, "Address": "127.0.0.2", "Check": {"CheckID": %[1]s, "TTL": "1h"}}`, quoted)
				for _, encode := range encodings {
					s.put("/v1/agent/service/register", service)
					s.put("/v1/agent/check/pass/"+encode(id), "")
					s.put("/v1/agent/check/update/"+encode(id), `{"Status": "warning"}`)
					s.put("/v1/agent/service/maintenance/"+encode(id)+"?enable=true", "")
					s.put("/v1/agent/check/deregister/"+encode(id), "")
					s.put("/v1/agent/service/deregister/"+encode(id), "")
					if left := s.fields(s.get("/v1/agent/services")); len(left) != 1 || left["web"] == nil {
						t.Fatalf("services after removing %q: %v", id, left)
					}
				}
			}
			if status, text := s.call("PUT", "/v1/agent/service/deregister/web%00", ""); status != http.StatusNotFound {
				t.Errorf("unknown ID: %d %s", status, text)
			}
			s.put("/v1/agent/service/deregister//web", "") // redirects, because "/web" is not registered
		})
	}
}

func TestConfigEntryWithUnprintableNameCanBeRemoved(t *testing.T) {
	s := start(t, t.TempDir())
	s.put("/v1/config", `{"Kind": "service-defaults", "Name": "web\r"}`)
	const path = "/v1/config/service-defaults/web%0D"
	if status, text := s.call("GET", path, ""); status != http.StatusBadRequest {
		t.Errorf("read: %d %q", status, text)
	}
	status, text := s.call("DELETE", path, "")
	if left := s.get("/v1/config/service-defaults"); strings.Contains(left, "web") {
		t.Errorf("the entry remains after %d %q", status, text)
	}
}
