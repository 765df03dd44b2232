package agent

import (
	"net/http"
	"strings"
	"testing"
)

func TestEveryWriteRefusesAnExtensionWithInvalidArguments(t *testing.T) {
	s := start(t, t.TempDir())
	const proxy = `"Proxy": {"DestinationServiceName": "web", "EnvoyExtensions": [EXTENSION]}`
	const service = `{"Kind": "connect-proxy", "Service": "p", "Port": 1, ` + proxy + `}`
	for _, write := range [][2]string{
		{"/v1/config", `{"Kind": "service-defaults", "Name": "web", "EnvoyExtensions": [EXTENSION]}`},
		{"/v1/config", `{"Kind": "proxy-defaults", "Name": "global", "EnvoyExtensions": [EXTENSION]}`},
		{"/v1/agent/service/register", `{"Kind": "connect-proxy", "Name": "p", "Port": 1, ` + proxy + `}`},
		{"/v1/agent/service/register", `{"Name": "web", "Connect": {"SidecarService": {"Proxy": {"EnvoyExtensions": [EXTENSION]}}}}`},
		{"/v1/catalog/register", `{"Node": "n2", "Address": "127.0.0.40", "Service": ` + service + `}`},
		{"/v1/txn", `[{"Service": {"Verb": "set", "Node": "n2", "Service": ` + service + `}}]`},
	} {
		with := func(extension string) string { return strings.Replace(write[1], "EXTENSION", extension, 1) }
		status, body := s.call("PUT", write[0], with(`{"Name": "builtin/ext-authz", "Arguments": {"Config": {}}}`))
		if status == http.StatusOK || !strings.Contains(body, "invalid EnvoyExtensions[0][builtin/ext-authz]") {
			t.Errorf("%s: got %d %s", write[0], status, body)
		}
		s.put(write[0], with(`{"Name": "builtin/ext-authz", "Arguments": {"Config": {"GrpcService": {"Target": {"URI": "127.0.0.1:9191"}}}}}`))
	}
}
