package agent

import (
	"net/http"
	"testing"
)

func TestBlockedEndpointHasCommonHeaders(t *testing.T) {
	s := start(t, t.TempDir(), `http_config { block_endpoints = ["/v1/event"] response_headers { "X-Site" = "a" } }`)
	resp, err := s.http.Get(s.url("/v1/event/list"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusForbidden || resp.Header.Get("X-Consul-Default-Acl-Policy") != "allow" || len(resp.Header["X-Site"]) != 1 {
		t.Errorf("got %s, %v", resp.Status, resp.Header)
	}
}
