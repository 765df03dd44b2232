package agent

import (
	"net/url"
	"strings"
	"testing"
)

// awaitBody waits until the response to a GET contains want.
func (s *testAgent) awaitBody(path, want string) {
	s.t.Helper()
	s.eventually(path+" contains "+want, func() bool { return strings.Contains(s.get(path), want) })
}

func TestNamedPorts(t *testing.T) {
	const ports = `Ports":[{"Name":"admin","Port":21000,"Default":false},{"Name":"http","Port":80,"Default":true}]`
	const stored = `"Port":80,"` + ports
	dir := t.TempDir()
	s := start(t, dir, `service { name = "file" ports = [{ name = "admin" port = 21000 }, { name = "http" port = 80 default = true }] }`)
	s.put("/v1/agent/service/register", `{"Name":"agent","Port":80}`)
	hash := s.fields(s.get("/v1/agent/service/agent"))["ContentHash"]
	s.put("/v1/agent/service/register", `{"Name":"agent","`+ports+`,"Connect":{"SidecarService":{"Check":{"TTL":"1h"}}}}`)
	if s.fields(s.get("/v1/agent/service/agent"))["ContentHash"] == hash {
		t.Error("ContentHash ignores Ports")
	}
	s.awaitBody("/v1/agent/service/agent-sidecar-proxy", `"LocalServicePort":80`)
	s.awaitBody("/v1/agent/service/agent-sidecar-proxy", `"Port":21001`)
	s.put("/v1/catalog/register", `{"Node":"external","Address":"192.0.2.1","Service":{"Service":"catalog","`+ports+`}}`)
	s.put("/v1/txn", `[{"Service":{"Verb":"set","Node":"external","Service":{"Service":"txn","`+ports+`}}}]`)
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}

	s = start(t, dir, s.hcl...)
	for _, name := range []string{"file", "agent", "catalog", "txn"} {
		s.awaitBody("/v1/health/service/"+name, stored)
		s.awaitBody("/v1/catalog/service/"+name, `"ServicePort":80,"Service`+ports)
	}
	s.awaitBody("/v1/agent/service/agent", stored)
	for path, field := range map[string]string{"agent/services": "Ports", "health/service/txn": "Service.Ports", "catalog/service/txn": "ServicePorts"} {
		for filter, want := range map[string]bool{`.Name == "admin"`: true, `.Port == 21000`: true, `.Name == "other"`: false, ` is empty`: false} {
			status, body := s.call("GET", "/v1/"+path+"?filter="+url.QueryEscape(field+filter), "")
			if status != 200 || strings.Contains(body, ports) != want {
				t.Errorf("%s with %s%s: %d %s", path, field, filter, status, body)
			}
		}
	}
}
